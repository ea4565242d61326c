// SPDX-License-Identifier: Apache-2.0
// The table of excuses, and the counts of what they have covered.
#include "tests/sim/excuses.h"

#include <inttypes.h>
#include "tests/sim/sim.h"

const struct excuse_row excuse_table[EXCUSES] = {
    [EXCUSE_ONLY_REPLICA_UNSYNCED] =
        {
            .name = "only-replica-unsynced",
            .cause = "with --unsynced, an only replica loses power, or its disk fails a write or a sync",
            .scope =
                "unsynced records that were not uploaded, from the first offset that the disk then lacks",
            .ends = "with the next record that is written",
            .row = "[Syncing is turned off]",
            .is_loss = true,
        },
    [EXCUSE_ONLY_DISK_LOST] =
        {
            .name = "only-disk-lost",
            .cause = "the disk of an only replica is wiped, taken away or put back to an older state",
            .scope = "records from the first offset that the disk then lacks",
            .ends = "with the next record that is written",
            .row = "One replica",
            .is_loss = true,
        },
    [EXCUSE_ONLY_DISK_ROTS] =
        {
            .name = "only-disk-rots",
            .cause = "a read of an only replica's file returns wrong bytes",
            .scope = "its records from that segment on if the damage is reported, what is read of that log, "
                     "and a start's warning that the journal does not continue it",
            .ends = "for records, with the last wrong read or report; otherwise with a new disk",
            .row = "No replica has a",
            .is_loss = true,
        },
    [EXCUSE_LOOKS_UNFINISHED] =
        {
            .name = "looks-unfinished",
            .cause =
                "after a crash, a start reads wrong bytes among a log's newest writes, and takes them for "
                "an unfinished write",
            .scope = "that their removal is no warning",
            .ends = "with that start",
            .row = "After a crash, every copy has a bad block",
            .is_loss = true,
        },
    [EXCUSE_ACKS_1] =
        {
            .name = "acks-1",
            .cause = "a leader fails before a write with acks=1 is committed; or a mirror runs, or a fault "
                     "other than a crash, a stop or a delay has struck",
            .scope = "that batch",
            .ends = "when it is committed",
            .row = "`acks=0` or `acks=1`",
            .is_loss = true,
        },
    [EXCUSE_REPLICAS_UNSYNCED] =
        {
            .name = "replicas-unsynced",
            .cause = "with --unsynced, a replica that has lost power is elected, as no whole one is left",
            .scope = "unsynced records from the first offset that its disk lacks",
            .ends = "with that election",
            .row = "[Syncing is turned off]",
            .is_loss = true,
        },
    [EXCUSE_LEADER_LACKS] =
        {
            .name = "leader-lacks",
            .cause =
                "a replica that was out of sync or has lost files is elected, because no whole one is left",
            .scope = "records from the first offset that its disk lacks",
            .ends = "with that election",
            .row = "An unclean election",
            .is_loss = true,
        },
    [EXCUSE_UNCLEAN_ASKED] =
        {
            .name = "unclean-asked",
            .cause = "the operator asks for an unclean election",
            .scope = "the choice of a leader in the partitions that it names",
            .ends = "with the answer, or 30 seconds after a request without one",
            .row = "An unclean election",
            .is_loss = true,
        },
    [EXCUSE_NO_ROOM_TO_SET_ASIDE] =
        {
            .name = "no-room-to-set-aside",
            .cause = "a broker must cut a log while its disk is full",
            .scope = "the cutoff file of that cut",
            .ends = "when the disk has room",
            .row = "Files that were set aside",
            .is_loss = true,
        },
    [EXCUSE_FLIPPED_EPOCH] =
        {
            .name = "flipped-epoch",
            .cause = "a bit flips in a leader epoch, which no checksum covers, and nothing contradicts it",
            .scope = "the epoch of that batch",
            .ends = "when the batch is deleted",
            .row = "Damage [looks like valid data]",
        },
    [EXCUSE_FOREIGN_BLOCK] =
        {
            .name = "foreign-block",
            .cause =
                "a segment's last block is replaced by one of another log with the expected offsets, and the "
                "log's file `checksums` is damaged before the repair",
            .scope = "all that follows",
            .ends = "it ends the run",
            .row = "Damage [looks like valid data]",
        },
    [EXCUSE_DELETION_UNDONE] =
        {
            .name = "deletion-undone",
            .cause =
                "a log's start is lost with a disk, or a replica that missed it wins a comparison of logs",
            .scope = "deletions that were answered before, or up to 10 seconds later",
            .ends = "with the next deletion",
            .row = "Deleted records",
        },
    [EXCUSE_UNDECLARED_COPY] =
        {
            .name = "undeclared-copy",
            .cause = "files are copied in without the file `restored`, after a crash or the failure of a "
                     "log directory, to undo a restore that was never used, or from Kafka with the same end",
            .scope = "their batches below the highest start that was asked for or that a deleted log of "
                     "that name had, a last batch behind their only gap, and a remote prefix that they bring "
                     "along",
            .ends = "with the next restore",
            .row = "Copying a backup in without",
        },
    [EXCUSE_KEPT_COPIES_LOST] =
        {
            .name = "kept-copies-lost",
            .cause = "each replica that held the records was out of sync while they went, has died between "
                     "deleting and keeping a segment, or has met a fault of its disk since",
            .scope = "that partition of that event",
            .ends = "with that event",
            .row = "Each replica that keeps removed records",
        },
    [EXCUSE_LATE_EVENT] =
        {
            .name = "late-event",
            .cause =
                "a controller stores a trim more than three seconds late, or more than one second late while "
                "the brokers with its segments restart",
            .scope = "that partition of that event",
            .ends = "with that event",
            .row = "A trim while no controller answers",
        },
    [EXCUSE_TWO_ENTRIES] =
        {
            .name = "two-entries",
            .cause = "a lowered retention removes a trim's records before a controller has stored the trim",
            .scope = "that partition of the trim's event; the retention's event must still have them",
            .ends = "with that event",
            .row = "A lowered retention removes records while a trim",
        },
    [EXCUSE_UNDO_MEETS_LOSS] =
        {
            .name = "undo-meets-loss",
            .cause = "a loss is listed for the old or the new topic while the event lasts",
            .scope = "that partition of that event",
            .ends = "with that event",
            .row = "A partition loses records before its undo",
        },
    [EXCUSE_NOTHING_TO_KEEP] =
        {
            .name = "nothing-to-keep",
            .cause = "each holder went down with a log that it never wrote",
            .scope = "that partition of that deletion",
            .ends = "with that event",
            .row = "The brokers of a partition that was never written",
        },
    [EXCUSE_ENTRY_ENDS_EARLY] =
        {
            .name = "entry-ends-early",
            .cause = "a controller's clock is set ahead",
            .scope = "the events of that time, and what a retention that stays lowered then expires",
            .ends = "with that clock",
            .row = "The active controller's clock is ahead",
        },
    [EXCUSE_VOTER_DISK] =
        {
            .name = "voter-disk",
            .cause = "a node's disk is exchanged or returns wrong bytes",
            .scope = "its own copy of the metadata",
            .ends = "20 seconds after the exchange; for wrong bytes, with a new disk",
            .row = "A minority of the voters",
        },
    [EXCUSE_QUORUM_FORGOT] =
        {
            .name = "quorum-forgot",
            .cause = "with --break, a majority of the voters loses its disks, and a node has reported that",
            .scope = "the metadata, and records whose directory is gone; the others must be on their disks",
            .ends = "it ends the run",
            .row = "Formatting a majority of the controllers",
        },
    [EXCUSE_ONLY_EDITED_FILES] =
        {
            .name = "only-edited-files",
            .cause = "every broker that is still registered has an edited file, whose defaults now apply",
            .scope = "all that follows",
            .ends = "it ends the run",
            .row = "Unregistering all brokers except those",
        },
    [EXCUSE_TORN_TRANSACTION] =
        {
            .name = "torn-transaction",
            .cause =
                "committed records are lost in a transaction's partitions, its state or its group's offsets",
            .scope =
                "a batch which the reading site lacks; one whose marker it lacks, if the leader has reported "
                "an unknown outcome, after a power cut has taken its decision too, at transaction.version 0 "
                "or with a mirror; transactions that had "
                "not settled at a loss of state, and those under way at either end of a loss of offsets",
            .ends = "with the loss, or when a mirror has copied them back; after a loss of state, when the "
                    "producer has an epoch that it never had",
            .row = "Records or state of a transaction",
            .is_loss = true,
        },
    [EXCUSE_GROUP_FORGETS] =
        {
            .name = "group-forgets",
            .cause = "committed records of __consumer_offsets are lost",
            .scope = "commits since the first of those, and assignments from before the loss",
            .ends = "with the next commit and the next assignment",
            .row = "Records of `__consumer_offsets`",
            .is_loss = true,
        },
    [EXCUSE_SHARE_GROUP_FORGETS] =
        {
            .name = "share-group-forgets",
            .cause = "committed records of __share_group_state, the dead letters or the group are lost",
            .scope = "records from before the loss, unless they were accepted before the first of those",
            .ends = "with the loss",
            .row = "Records of `__share_group_state`",
            .is_loss = true,
        },
    [EXCUSE_SHARE_STATE_LOST] =
        {
            .name = "share-state-lost",
            .cause = "a loss in __share_group_state takes all that it has of a partition, and health says so",
            .scope = "that the records of that partition stay unfinished",
            .ends = "with a reset of its offsets, which the simulated operator leaves undone",
            .row = "All that `__share_group_state` has",
            .is_loss = true,
        },
    [EXCUSE_SHARE_OFFSETS_REUSED] =
        {
            .name = "share-offsets-reused",
            .cause = "a share group's partition loses committed records",
            .scope = "their offsets",
            .ends = "at the former end of the log",
            .row = "The end of a log that a group",
            .is_loss = true,
        },
    [EXCUSE_SEQUENCE_LOST] =
        {
            .name = "sequence-lost",
            .cause = "a loss or a mirror's cut takes batches out of a partition",
            .scope = "OUT_OF_ORDER_SEQUENCE_NUMBER from that partition",
            .ends = "with the producer's next acknowledged write there",
            .row = "A producer's last batches",
        },
    [EXCUSE_FORCED_PROMOTION] =
        {
            .name = "forced-promotion",
            .cause = "a partition is promoted by force",
            .scope = "what the other site has beyond the fork, and a transaction's batches that have their "
                     "marker there",
            .ends = "with the failback's cut",
            .row = "`mirror promote --force`",
        },
    [EXCUSE_UNFENCED_PROMOTION] =
        {
            .name = "unfenced-promotion",
            .cause = "a partition is promoted while its source takes writes",
            .scope = "the same, except what was acknowledged before the promotion was asked for",
            .ends = "with the failback's cut",
            .row = "A promotion [without a fence]",
            .is_loss = true,
        },
    [EXCUSE_DRILL] =
        {
            .name = "drill",
            .cause = "a drill promotes a copy",
            .scope = "what its readers see of the source's transactions at the fork, and its own writes",
            .ends = "with the discard's cut, and on a follower when it hears of that",
            .row = "A [drill]",
        },
    [EXCUSE_COPY_STOPPED] =
        {
            .name = "copy-stopped",
            .cause = "a copy has stopped for a true reason",
            .scope = "the source's batches whose marker lies beyond its end, on the copy alone",
            .ends = "when it is resumed, promoted or copied anew",
            .row = "A copy [has stopped]",
        },
    [EXCUSE_SITES_DIFFER] =
        {
            .name = "sites-differ",
            .cause = "either site loses committed records of a mirrored partition",
            .scope = "the comparison of both sites from that offset on, and a stop of the copy",
            .ends = "with a failback's cut, or when the copy has fetched what it lost or is made anew",
            .row = "Either site loses records",
            .is_loss = true,
        },
    [EXCUSE_TRIM_BEFORE_REFETCH] =
        {
            .name = "trim-before-refetch",
            .cause =
                "a failback removes a remote segment that begins below the fork, and the source of a mirror "
                "that keeps deleted records has trimmed that part",
            .scope = "a stop of that copy",
            .ends = "when it is copied anew",
            .row = "A failback cuts a tiered partition",
        },
    [EXCUSE_TAIL_LOST] =
        {
            .name = "tail-lost",
            .cause = "a broker that has held the partition since a failback's cut loses its disk",
            .scope = "the files of that tail",
            .ends = "with that tail",
            .row = "The disks that hold a tail",
            .is_loss = true,
        },
    [EXCUSE_OUTDATED_FORK] =
        {
            .name = "outdated-fork",
            .cause = "a failback begins before a newly elected leader has reported that it had copied more",
            .scope = "a cut at the stored fork, below batches that only the new leader had copied",
            .ends = "when that leader has reported its fork",
            .row = "A failback begins just after",
        },
    [EXCUSE_RETRY_ACROSS_SWITCH] =
        {
            .name = "retry-across-switch",
            .cause = "a promotion makes a log forget its producers",
            .scope = "a copied batch that is sent again behind the fork",
            .ends = "with that retry",
            .row = "A producer retries across a switch",
        },
    [EXCUSE_RETRY_AFTER_TRIM] =
        {
            .name = "retry-after-trim",
            .cause = "the source forgets a producer with its deleted records, and the copy keeps them",
            .scope = "a deleted batch that is sent again",
            .ends = "with that retry",
            .row = "A producer retries a batch that the source has deleted",
        },
    [EXCUSE_GROUP_AT_CUT] =
        {
            .name = "group-at-cut",
            .cause = "a failback sets a group back to its cut, or a drill's client commits after the discard",
            .scope = "that group's offset on the copy",
            .ends = "when the group commits at the source",
            .row = "A failback or the end of a drill rewinds a group's offsets",
        },
    [EXCUSE_SHARE_START_ONLY] =
        {
            .name = "share-start-only",
            .cause = "a share group goes on after a promotion, with the start offsets that were copied",
            .scope =
                "that it gets and ends a record again; after a planned switch with a fence, only from the "
                "start offset that the source had",
            .ends = "with that delivery",
            .row = "A share group moves to the other site",
        },
    [EXCUSE_MEMBERS_ON_STANDBY] =
        {
            .name = "members-on-standby",
            .cause = "a standby's coordinator changes after it has removed a share group's members, and the "
                     "mirror sets no start before the promotion",
            .scope = "that the group gets records again from below the source's start",
            .ends = "with the next promotion",
            .row = "A group has members on the standby",
        },
    [EXCUSE_SHARED_PRODUCER_ID] =
        {
            .name = "shared-producer-id",
            .cause = "each site gives out producer ids before it has a mirror",
            .scope = "ids below 2^46",
            .ends = "when the producer takes a new id",
            .row = "Both sites gave out",
        },
    [EXCUSE_UNLISTED_LOSS] =
        {
            .name = "unlisted-loss",
            .cause = "a disk is put back to an older state, or lost before the controller knew the log's "
                     "directory",
            .scope = "the listing of that loss",
            .ends = "with that loss",
            .row = "A disk is put back",
            .is_loss = true,
        },
    [EXCUSE_FALSE_ALARM] =
        {
            .name = "false-alarm",
            .cause = "a broker cannot prove that its logs are whole",
            .scope = "its warning, the listing of its partitions that had no other leader, and that of the "
                     "transactions whose coordinator's log is so listed",
            .ends = "the warning: with its next undisturbed start; the listing: when it is confirmed",
            .row = "A broker cannot prove",
        },
    [EXCUSE_FALSE_ADOPTION] =
        {
            .name = "false-adoption",
            .cause = "damage leaves a sign of a restored copy in a replica",
            .scope = "the adoption of that replica, and the range of producer ids that it leads to",
            .ends = "with that adoption",
            .row = "Damage makes a log look like",
        },
    [EXCUSE_CHANGING_LEADERS] =
        {
            .name = "changing-leaders",
            .cause = "reads from the store fail, and no broker leads the partition for five seconds in a row",
            .scope = "that health does not name the failing reads",
            .ends = "when a broker has led for five seconds",
            .row = "Reads from the object store fail, while the partition's leader",
        },
    [EXCUSE_AFTERMATH] =
        {
            .name = "aftermath",
            .cause = "a slow call, a follower's backoff or backlog, an election or a dead connection "
                     "outlasts a fault",
            .scope = "the time of the requests that meet it",
            .ends = "with what it waits for",
            .row = "A fault has just ended",
        },
    [EXCUSE_RELAPSE] =
        {
            .name = "relapse",
            .cause = "a node's fault has ended and comes back, or its demotion was ended without a repair",
            .scope = "the latency of writes, once in a run",
            .ends = "after 10 seconds",
            .row = "A demoted broker has returned",
        },
    [EXCUSE_NOT_YET_DEMOTED] =
        {
            .name = "not-yet-demoted",
            .cause = "with --slow, a node has had its first fault",
            .scope = "the wait of a client that needs coordinators, and so several brokers in turn",
            .ends = "30 seconds after that fault, when latency is due too",
            .row = "A broker has just become slow",
        },
    [EXCUSE_SMALL_SHARE] =
        {
            .name = "small-share",
            .cause = "a broker's link loses packets, and its demotion has taken the first step",
            .scope = "the latency of writes that succeed",
            .ends = "with the second step",
            .row = "A broker delays writes for less than a quarter",
        },
    [EXCUSE_HUNG_LISTENER] =
        {
            .name = "hung-listener",
            .cause = "a client connects to a node whose hung disk blocks the loop that accepts",
            .scope = "the latency of the writes that wait meanwhile",
            .ends = "two seconds after that connection has timed out",
            .row = "A client connects to a broker whose",
        },
    [EXCUSE_BLOCKED_BROKER] =
        {
            .name = "blocked-broker",
            .cause = "a request waits over a second at a demoted broker whose slow disk blocks its loops",
            .scope = "the time in which that client must get on, which grows by its last such wait",
            .ends = "with the answer or the timeout of that request",
            .row = "A client asks a demoted broker whose",
        },
    [EXCUSE_ONLY_BROKER] =
        {
            .name = "only-broker",
            .cause = "a producer's last Metadata response listed one broker, and that broker fails",
            .scope = "the pause of that producer",
            .ends = "when its next connection has timed out, and it has asked its bootstrap brokers",
            .row = "A client has read its metadata while only one",
        },
    [EXCUSE_ELR_OFF] =
        {
            .name = "elr-off",
            .cause = "the cluster has no ELR, and every member of the last leader's ISR is away",
            .scope = "that this partition has no leader",
            .ends = "when one of them returns",
            .row = "In a cluster without eligible leader replicas, all brokers",
        },
    [EXCUSE_TRIM_TAKEN_BACK] =
        {
            .name = "trim-taken-back",
            .cause =
                "a follower must copy its log again because its leader began earlier, and all of the ISR and "
                "the ELR are away",
            .scope = "that this partition has no leader",
            .ends = "when one of them returns",
            .row = "A power cut makes a leader forget a trim",
        },
    [EXCUSE_OVERLOAD] =
        {
            .name = "overload",
            .cause = "a disk without a fault has had a backlog of new segments for ten seconds",
            .scope = "that the followers do not catch up while the clients go on writing",
            .ends = "at once: the clients stop, and the cluster must then become well",
            .row = "Producers write faster than a broker's disk",
        },
    [EXCUSE_SECOND_LOG] =
        {
            .name = "second-log",
            .cause =
                "one member of the ISR and ELR runs, and it syncs and has had a power cut or a disk fault",
            .scope = "the clients of its partition, which has no leader",
            .ends = "after kraft.election.recovery.wait.ms",
            .row = "After a power cut with synced writes, only one",
        },
    [EXCUSE_SESSION_RENEWED] =
        {
            .name = "session-renewed",
            .cause = "the operator moves the quorum's leader while a new process waits for the session of "
                     "its broker's former one",
            .scope = "the clients that wait meanwhile",
            .ends = "20 seconds after the last such move",
            .row = "A broker returns at once with an empty disk",
        },
    [EXCUSE_DISK_STOPS_NODE] =
        {
            .name = "disk-stops-node",
            .cause = "a node's disk fails calls, is full, has returned wrong bytes or is another node's",
            .scope = "a stop or a refused start of that node",
            .ends = "with the fault; for wrong bytes and foreign disks, with a new disk",
            .row = "A disk fails, is full",
        },
    [EXCUSE_DAMAGE_IS_READ] =
        {
            .name = "damage-is-read",
            .cause = "a segment is damaged, or a failed call has torn it",
            .scope = "CORRUPT_MESSAGE from that partition",
            .ends = "10 seconds after its repair",
            .row = "A consumer reaches a damaged batch",
        },
    [EXCUSE_FENCED_EARLY] =
        {
            .name = "fenced-early",
            .cause =
                "a clock is set or ahead, a request for a new epoch is repeated at transaction.version 0, "
                "or a loss or a doubt is stored for __transaction_state",
            .scope = "that a producer is fenced in a transaction which that clock makes look too old, or in "
                     "one of version 1 that was open at that loss, by the clock that has dated it",
            .ends = "with its new epoch",
            .row = "A coordinator's clock jumps",
        },
    [EXCUSE_UNTAGGED_IDS] =
        {
            .name = "untagged-ids",
            .cause = "transaction.version is 0, whose records do not tell whether an id was reused",
            .scope = "that their share stays full, a busy id is refused, or a quiet one forgotten",
            .ends = "an hour after a coordinator has loaded them",
            .row = "A new coordinator loads a full share",
        },
};

static const char *const subject_names[SUBJECTS] = {"records", "transactions", "commits", "share records",
                                                    "undos"};

bool sim_excuse_is_allowed(const struct sim *s, enum excuse excuse)
{
    const struct plan *p = s->plan;
    bool is_of_unsynced = excuse == EXCUSE_ONLY_REPLICA_UNSYNCED || excuse == EXCUSE_REPLICAS_UNSYNCED;
    if (is_of_unsynced && plan_syncs_by_default(p) && plan_syncs_every_topic(p))
        return false;
    return excuse != EXCUSE_NONE && !(excuse_table[excuse].is_loss && p->keeps_promises);
}

bool sim_excused(struct sim *s, enum excuse excuse)
{
    if (!sim_excuse_is_allowed(s, excuse))
        return false;
    (s->site ? s->peer : s)->tally.runs[excuse] = 1;
    return true;
}

void sim_count(struct sim *s, enum sim_subject subject, enum excuse excuse, int64_t count)
{
    if (count == 0 || (excuse != EXCUSE_NONE && !sim_excused(s, excuse)))
        return;
    (s->site ? s->peer : s)->tally.covered[excuse][subject] += count;
}

void sim_tally_add(struct sim_tally *sum, const struct sim_tally *part)
{
    sum->partition_ms += part->partition_ms;
    sum->able_ms += part->able_ms;
    sum->demanded_ms += part->demanded_ms;
    for (int e = 0; e < EXCUSES; e++) {
        sum->runs[e] += part->runs[e];
        for (int k = 0; k < SUBJECTS; k++)
            sum->covered[e][k] += part->covered[e][k];
    }
}

static int64_t count_excused(const struct sim_tally *t, enum sim_subject subject)
{
    int64_t sum = 0;
    for (int e = EXCUSE_NONE + 1; e < EXCUSES; e++)
        sum += t->covered[e][subject];
    return sum;
}

bool sim_tally_excuses_data(const struct sim_tally *t)
{
    for (int k = 0; k < SUBJECTS; k++)
        if (count_excused(t, (enum sim_subject)k) > 0)
            return true;
    return false;
}

static void print_share(FILE *to, const char *name, int64_t part, int64_t all)
{
    if (all > 0) // rounded down, so that 100.0 means all
        fprintf(to, "  %-16s %8" PRId64 " of %" PRId64 " (%" PRId64 ".%" PRId64 " %%)\n", name, part, all,
                part * 100 / all, part * 1000 / all % 10);
}

void sim_tally_print(const struct sim_tally *t, FILE *to)
{
    fprintf(to, "checked in full:\n");
    for (int k = 0; k < SUBJECTS; k++) {
        int64_t checked = t->covered[EXCUSE_NONE][k];
        print_share(to, subject_names[k], checked, checked + count_excused(t, (enum sim_subject)k));
    }
    if (t->partition_ms >= 1000)
        fprintf(to, "partition-seconds:\n");
    print_share(to, "able to serve", t->able_ms / 1000, t->partition_ms / 1000);
    print_share(to, "service demanded", t->demanded_ms / 1000, t->partition_ms / 1000);
    const char *heading = "excused:\n";
    for (int e = EXCUSE_NONE + 1; e < EXCUSES; e++) {
        if (t->runs[e] == 0)
            continue;
        fprintf(to, "%s  %-22s runs: %" PRId64, heading, excuse_table[e].name, t->runs[e]);
        for (int k = 0; k < SUBJECTS; k++)
            if (t->covered[e][k] > 0)
                fprintf(to, ", %s: %" PRId64, subject_names[k], t->covered[e][k]);
        fprintf(to, "\n");
        heading = "";
    }
}

void excuse_table_print(FILE *to)
{
    for (const struct excuse_row *e = excuse_table + 1; e < excuse_table + EXCUSES; e++)
        fprintf(to, "\nexcuse %s\n  cause: %s\n  scope: %s\n  ends:  %s\n", e->name, e->cause, e->scope,
                e->ends);
}
