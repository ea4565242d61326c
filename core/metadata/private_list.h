// SPDX-License-Identifier: Apache-2.0
// Every kind of section in the private state (private_state.h). Define PRIVATE, then include this file.
//
// PRIVATE(KIND, prefix, owner, end, entries, file)
//
// prefix   The beginning of a section's name. The owner makes the rest: see enum private_owner.
// end      SWEPT: private_state_sweep deletes the entries once the owner is gone, in the order of these rows.
//          KEPT: only the code that writes an entry deletes it.
// entries  The keys, and the words of their values.
// file     The file below core/ that says what they mean.
//
// docs/internals/formats.md lists these rows, and the test metadata_private_state prints them if they differ.

// clang-format off
PRIVATE(LOST_LOG, "lost-log/", PARTITION, SWEPT,
        "BROKER = LEADER-EPOCH [unclean]; end-BROKER = LEADER-EPOCH OFFSET; unconfirmed-BROKER = true", "controller/loss/lost_logs.h")
PRIVATE(LOSS, "loss/", PARTITION, SWEPT, "CAUSE = ID TIME BROKER FROM TO", "controller/loss/losses.h")
PRIVATE(GIVEN_UP, "given-up/", PARTITION, SWEPT,
    "FIRST-LAST = FROM TO EPOCH [PRODUCER-ID PRODUCER-EPOCH COMMIT TIMESTAMP]...", "controller/loss/given_up.h")
PRIVATE(RESTORE, "restore/", TOPIC, SWEPT,
    "PARTITION [BROKER] = STATE BROKER ID TIME START END FORMER-START FORMER-END FINGERPRINT OTHER-TOPIC NEXT-EPOCH",
    "controller/loss/restores.h")
PRIVATE(FROM_BACKUP, "from-backup/", TOPIC, SWEPT, "series = ID; lacks = records", "metadata/backup_restores.h")
PRIVATE(HELD, "held/", TOPIC, SWEPT, "hold = OFFSET", "metadata/cleanup_hold.h")
PRIVATE(HOLD, "hold", CLUSTER, KEPT, "hold = OFFSET", "metadata/cleanup_hold.h")
PRIVATE(FACTOR, "factor/", TOPIC, SWEPT, "follows = true or false", "controller/default_factor.h")
PRIVATE(RECOVERY, "recovery", CLUSTER, KEPT, "GENERATION = EPOCH END-OFFSET HASH", "recovery/generation.h")

PRIVATE(EVENT, "event/", NAME, KEPT,
    "# = TYPE STATE TIME TOPIC-ID PRINCIPAL; #subject = NAME; DETAIL = VALUE", "controller/undo/history.h")
PRIVATE(UNDONE, "undone/", TOPIC, SWEPT, "origin = EVENT LEADER-EPOCH", "controller/undo/kept_topic.h")
PRIVATE(DEFAULTS, "defaults", CLUSTER, KEPT, "undo.ms = TIME", "controller/undo/history.h")

PRIVATE(DELETED_TOPICS, "deleted.topics/", NUMBER, KEPT, "TOPIC-ID = OFFSET", "controller/deleted_topics.h")
PRIVATE(DEMOTED, "demoted", CLUSTER, KEPT,
    "BROKER = STATE RESOURCE DIRECTORY-ID RELAPSES BROKER-EPOCH TOOK-MS USUAL-MS CAUGHT-UP-EPOCH", "metadata/demotion.h")
PRIVATE(GROWING, "growing", CLUSTER, KEPT, "TOPIC-ID = NAME", "controller/default_factor.h")
PRIVATE(DERIVED_CONFIGS, "derived-configs", CLUSTER, KEPT,
    "min.insync.replicas = VALUE; INTERNAL-TOPIC = VALUE", "controller/controller_min_isr.c")
PRIVATE(TOPIC_DEFAULTS, "topic.defaults", CLUSTER, KEPT, "NAME = LINE", "metadata/cluster_defaults.h")
PRIVATE(EDITED_DEFAULTS, "topic.defaults.edited/", NUMBER, KEPT, "NAME = LINE", "metadata/cluster_defaults.h")
PRIVATE(RETAINED_DEFAULTS, "topic.defaults/", NUMBER, KEPT, "NAME = LINE", "metadata/cluster_defaults.h")
PRIVATE(BACKUPS, "backups", CLUSTER, KEPT, "KIND LOCATION = ID TOOK-MS FIRST NEWEST GAP...", "controller/backup/backup_log.h")
PRIVATE(DRAINED, "drained", CLUSTER, KEPT, "BROKER = true", "controller/moves/drain.h")
PRIVATE(FORMER_DIRS, "former.dirs", CLUSTER, KEPT, "BROKER/DIRECTORY-ID = STATE OFFSET [BROKER-EPOCH]", "controller/former_dirs.h")
PRIVATE(NODE_LOGINS, "node.logins", CLUSTER, KEPT, "NODE.LISTENER = MECHANISM STAMP GUARD HOST USER", "controller/security/node_logins.h")

PRIVATE(TIER, "tier/", PARTITION, KEPT, "head = HEAD; deleted-BRANCH = HEAD", "metadata/tier_heads.h")
PRIVATE(STORE, "store", CLUSTER, KEPT, "identity = ID FOUNDER", "metadata/tier_heads.h")

PRIVATE(PLAN, "plan", CLUSTER, KEPT, "status = NUMBER... [unthrottled]", "controller/moves/plan_store.h")
PRIVATE(PLAN_GOALS, "plan.goals", CLUSTER, KEPT, "GOAL = NOTE", "controller/moves/plan_store.h")
PRIVATE(PLAN_PENDING, "plan.pending.", NUMBER, KEPT, "moves = MOVE...", "controller/moves/plan_store.h")
PRIVATE(PLAN_RUNNING, "plan.running", CLUSTER, KEPT, "TOPIC-ID:PARTITION = MOVE", "controller/moves/plan_store.h")
PRIVATE(PLAN_DIVERTED, "plan.diverted", CLUSTER, KEPT, "TOPIC-PARTITION = STARTED TO", "controller/moves/plan_store.h")
PRIVATE(PLAN_RATES, "plan.rates", CLUSTER, KEPT, "BROKER/CONFIG = [VALUE-BEFORE]", "controller/moves/plan_throttle.h")
PRIVATE(PLAN_REPLICAS, "plan.replicas", CLUSTER, KEPT, "TOPIC-ID:PARTITION/CONFIG = ENTRIES-BEFORE", "controller/moves/plan_throttle.h")
PRIVATE(CHOSEN, "chosen/", SPAN, KEPT, "partitions = LETTERS; previous = LETTERS", "controller/moves/intent.h")
PRIVATE(INTENT_SHED, "intent.shed", CLUSTER, KEPT, "BROKER = OFFSET LEFT", "controller/moves/intent.h")
PRIVATE(INTENT_UNDO, "intent.undo", CLUSTER, KEPT, "BROKER = GAINED LOST MARK", "controller/moves/intent.h")

PRIVATE(AUTOPILOT, "autopilot", CLUSTER, KEPT,
    "mode = NAME; paused = true; since = TIME; yielded = OFFSET", "controller/autopilot/autopilot_state.h")
PRIVATE(ABSENT, "autopilot.absent", CLUSTER, KEPT, "BROKER = STATE MISSED-MS EXCUSED-MS", "controller/autopilot/autopilot_state.h")
PRIVATE(PINNED, "autopilot.pinned", CLUSTER, KEPT, "TOPIC-ID = true", "controller/autopilot/autopilot_state.h")
PRIVATE(CONFIRMED, "autopilot.confirmed", CLUSTER, KEPT, "BROKER = true", "controller/autopilot/autopilot_state.h")
PRIVATE(VOTERS, "autopilot.voters", CLUSTER, KEPT, "NODE = VOTERS", "controller/autopilot/autopilot_state.h")
PRIVATE(HISTORY, "autopilot.history", CLUSTER, KEPT, "OFFSET = TIME TEXT", "controller/autopilot/autopilot_state.h")
PRIVATE(PILOT, "pilot/", PARTITION, KEPT,
    "home = OFFSET HOME NOW; next = OFFSET HOME NOW; setback = COUNT UNTIL TROUBLE TARGETS", "controller/autopilot/autopilot_notes.h")

PRIVATE(MIRRORS, "mirrors", CLUSTER, KEPT, "MIRROR = STATE VERSION ID SOURCE-CLUSTER", "metadata/mirror/mirrors.h")
PRIVATE(MIRROR, "mirror/", NAME, KEPT, "SETTING = VALUE", "metadata/mirror/mirrors.h")
PRIVATE(MIRRORED, "mirrored/", TOPIC_OR_PARTITION, KEPT,
    "state, promotion, before, twice, history, epochs, discard, recopy, era, skipped = ROW", "metadata/mirror/mirrors.c")
PRIVATE(SWITCH, "switch/", NAME, KEPT,
    "# = ID KIND PHASE BEGAN LIMIT QUIET BEFORE REASON; TOPIC = topic", "metadata/mirror/mirror_switches.h")
PRIVATE(DRILL, "drill/", NAME, KEPT,
    "acl ACL-ID, group CONFIG GROUP, topic CONFIG TOPIC-ID = BEFORE", "controller/mirror/controller_drills.c")
PRIVATE(COPIED_TOPIC, "copied/topic/", NAME, KEPT, "CLUSTER [SHARE-GROUP] = VERSION VALUE", "metadata/mirror/copied.h")
PRIVATE(COPIED_GROUP, "copied/group/", NAME, KEPT, "CLUSTER = VERSION VALUE", "metadata/mirror/copied.h")
PRIVATE(COPIED_ACL, "copied/acl/", NAME, KEPT, "CLUSTER = VERSION VALUE", "metadata/mirror/copied.h")

PRIVATE(TIMELINE, "timeline/", NAME, KEPT,
    "SLOT = CHANGE; KIND = COUNT; epoch = EPOCH; VOTER = PRESENCE; directory.VOTER = ID", "controller/timeline/timeline.h")
