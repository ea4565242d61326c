# SPDX-License-Identifier: Apache-2.0
# Alert rules for Kraft. They need the job name and the cluster label of prometheus.yml.
# tools/generate/alerts_manual.py makes docs/repair/alerts.md from each description and runbook.
# The runbook of a rule with the annotation "problems" is generated from their next steps, by that script's --write-rules.
groups:
  - name: kraft
    rules:
      - alert: KraftCriticalProblem
        expr: max by (kafka_cluster, code) (kraft_problems{severity="critical"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The cluster has the critical problem {{ $labels.code }}'
          description: A node has reported a critical problem for 2 minutes.
          runbook: Run `kraft-admin health`, which prints the problem and the next step.

      - alert: KraftLastingProblem
        expr: max by (kafka_cluster, code) (kraft_problems{severity="warning", code!~"single_replica|no_spare_replica|forgotten_early|backups_stopped"}) > 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: 'The cluster has had the problem {{ $labels.code }} for 2 hours'
          description: A node has reported a warning other than `single_replica`, `no_spare_replica`, `forgotten_early` or `backups_stopped` for 2 hours.
          runbook: Run `kraft-admin health`, which prints the problem and the next step.

      - alert: KraftNodeDown
        expr: up{job="kraft"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} does not answer scrapes'
          description: A node has not answered scrapes for 1 minute.
          runbook: Run `kraft-admin brokers list`. If the node is down, read the end of its log and start it. If the node is up, check `http.listener` and the network.

      - alert: KraftMetricsWithheld
        expr: max by (kafka_cluster) (kraft_metrics_series_withheld) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Prometheus gets no series about topics and groups
          description: The nodes have withheld the series that name topics and groups for 15 minutes, so the alerts on lag, mirrors and tiers cannot fire.
          runbook: Set `kraft.http.token` on the nodes, and give Prometheus that token in `authorization`. If anybody may know the names, set `kraft.http.metrics=open` instead.

      - alert: KraftNodeRestarting
        expr: changes(process_start_time_seconds{job="kraft"}[15m]) > 2
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} restarts again and again'
          description: A node started three times in 15 minutes.
          runbook: Read the last ERROR line before each start of the node. Check whether the node was killed for lack of memory or by a failing liveness probe. `kraft-admin brokers list` shows whether the node is in sync again.

      - alert: KraftNoActiveController
        expr: sum by (kafka_cluster) (kafka_controller_kafkacontroller_activecontrollercount) != 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The cluster has {{ $value }} active controllers'
          description: There has not been exactly one active controller for 1 minute. Two active ones mean that two clusters share a `kafka_cluster` label.
          problems: no_controller
          runbook: "Run `kraft-admin health`. For `no_controller`: Start the quorum's voters until a majority of them runs. `kraft-admin quorum describe` shows which voters answer. See docs/repair/recovery.md."

      - alert: KraftControllerUnstable
        expr: max by (kafka_cluster) (changes(kafka_server_raftmetrics_current_epoch[5m])) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The active controller keeps changing'
          description: Elections of the controller have kept happening for 5 minutes.
          runbook: Look for a lagging voter with `kraft-admin quorum describe`, then check its disk latency, processor and network.

      - alert: KraftBrokerFenced
        expr: kafka_controller_kafkacontroller_fencedbrokercount > 0 and kafka_controller_kafkacontroller_activecontrollercount == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} registered brokers are down'
          description: A registered broker has been down for 1 minute.
          problems: broker_down
          runbook: "Run `kraft-admin health`. For `broker_down`: Start the broker. `kraft-admin brokers list` says why the broker left. If the broker is gone for good, use kraft-admin brokers drain ID, and then kraft-admin brokers unregister ID. See docs/repair/dead-broker.md."

      - alert: KraftOfflinePartitions
        expr: kafka_controller_kafkacontroller_offlinepartitionscount > 0 and kafka_controller_kafkacontroller_activecontrollercount == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} partitions have no leader'
          description: A partition has had no leader for 30 seconds.
          problems: offline_partitions
          runbook: "Run `kraft-admin health`. For `offline_partitions`: Start the broker that `kraft-admin partitions explain TOPIC PARTITION` names. See docs/prepare/failover.md#elections."

      - alert: KraftUnderMinIsr
        expr: sum by (kafka_cluster) (kafka_server_replicamanager_underminisrpartitioncount) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} partitions reject acks=all'
          description: A partition has rejected `acks=all` for 30 seconds. A lower `min.insync.replicas` would restore writes, but risk records.
          problems: under_min_isr_partitions
          runbook: "Run `kraft-admin health`. For `under_min_isr_partitions`: Bring a replica back into the ISR. `kraft-admin partitions explain TOPIC PARTITION` says what each replica needs."

      - alert: KraftUnderReplicated
        expr: >-
          sum by (kafka_cluster) (kafka_server_replicamanager_underreplicatedpartitions) > 0
          unless on (kafka_cluster) (kraft_broker_demoted{reason="maintenance"}
          unless on (kafka_cluster) kraft_problems{code="under_replicated_partitions"} > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} partitions have a replica out of sync'
          description: A replica has been out of sync for 5 minutes, and not just because of a demotion for maintenance.
          problems: under_replicated_partitions
          runbook: "Run `kraft-admin health`. For `under_replicated_partitions`: Restart no other broker. `kraft-admin partitions explain TOPIC PARTITION` says what each replica needs."

      - alert: KraftNoFailureToSpare
        # A rolling restart of many nodes uses up the margin again and again, so each start of a node begins the wait anew.
        expr: >-
          max by (kafka_cluster) (kraft_survival{state="degraded"}) == 1
          unless on (kafka_cluster) time() - process_start_time_seconds{job="kraft"} < 300
          unless on (kafka_cluster) kraft_broker_demoted{reason="maintenance"}
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: 'The cluster would not survive the loss of another machine'
          description: A cluster that is laid out to survive the loss of a machine has lacked the voters or in-sync replicas for that for 30 minutes. No node has started meanwhile, and no broker is demoted for maintenance.
          runbook: Run `kraft-admin health`, which says what the next failure would do, and which node or replica is missing. Bring it back or replace it, and restart no other node until then.

      - alert: KraftBrokerDemoted
        expr: max by (kafka_cluster, broker) (kraft_demoted_write_stop_seconds and on (kafka_cluster, broker) kraft_broker_demoted{reason!="maintenance"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'Broker {{ $labels.broker }} is demoted{{ with printf "max(kraft_demoted_behind_bytes{kafka_cluster=%q,broker=%q})" $labels.kafka_cluster $labels.broker | query }} and {{ . | first | value | humanize }}B behind{{ end }}. If another broker died, writes would stop for {{ if eq $value $value }}{{ $value | printf "%.0f" }} s{{ else }}an unknown time{{ end }}'
          description: A slow broker has been demoted for 1 minute. If writes would stop for longer than `replica.lag.time.max.ms`, `KraftCriticalProblem` fires too.
          problems: slow_broker, demoted_broker_behind
          runbook: "Run `kraft-admin health`. For `slow_broker`: Check the resource that health names, such as the disk. A demoted broker gets its leaderships back by itself once it keeps pace with the other brokers. `kraft-admin brokers list` shows what a demoted broker still serves. See docs/prepare/slow-brokers.md. For `demoted_broker_behind`: Restart no other broker. Repair the demoted broker, or lower the load until that broker has caught up. `kraft-admin brokers list` shows what the demoted broker still serves. See docs/prepare/slow-brokers.md."

      - alert: KraftAutopilotBlocked
        expr: max by (kafka_cluster) (kraft_autopilot_blocked) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The autopilot cannot heal the cluster'
          description: The autopilot has needed an operator for 5 minutes.
          problems: autopilot_blocked
          runbook: "Run `kraft-admin health`. For `autopilot_blocked`: Remove the cause that health names. `kraft-admin autopilot` shows everything that the autopilot waits for. See docs/scale/autopilot.md#the-autopilot-is-blocked-or-waiting."

      - alert: KraftUncleanElection
        expr: increase(kafka_controller_controllerstats_uncleanleaderelections_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: 'An election may have lost records'
          description: A leader was elected that may lack records.
          problems: records_lost
          runbook: "Run `kraft-admin health`. For `records_lost`: `kraft-admin history` lists each loss with an ID. If a broker has saved the lost records, bring them back with kraft-admin undo ID. Then declare the loss final with kraft-admin accept ID. See docs/repair/undo.md#records-were-lost."

      - alert: KraftCommittedRecordsSetAside
        expr: kraft_log_dir_set_aside_bytes{reason="committed"} > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} holds committed records that its leader has lost'
          description: A replica holds committed records that its leader has lost. It fires until those files are gone, as after `kraft-admin accept`.
          problems: records_lost
          runbook: "Run `kraft-admin health`. For `records_lost`: `kraft-admin history` lists each loss with an ID. If a broker has saved the lost records, bring them back with kraft-admin undo ID. Then declare the loss final with kraft-admin accept ID. See docs/repair/undo.md#records-were-lost."

      - alert: KraftUnconfirmedRecordsSetAside
        # A broker sets them aside right after its start, so the comparison must reach back over its outage.
        # Without an unclean election they were never committed, as after any restart of a leader under load.
        expr: |
          kraft_log_dir_set_aside_bytes{reason="unconfirmed"}
            > (last_over_time(kraft_log_dir_set_aside_bytes[1d] offset 30m) or 0 * kraft_log_dir_set_aside_bytes)
          and on () max(max_over_time(kafka_controller_controllerstats_uncleanleaderelections_total[1d])) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has set aside records that may have been committed'
          description: A replica has set aside records that may have been committed, and an election was unclean.
          runbook: Run `kraft-admin history`. If it lists the records as lost, `kraft-admin undo` brings them back.

      - alert: KraftClockAhead
        expr: kraft_clock_ahead_seconds > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The clock of {{ $labels.instance }} is {{ $value }} seconds ahead of the other nodes'
          description: A broker's clock has been over a minute ahead of the other nodes for 5 minutes.
          problems: clock_ahead
          runbook: "Run `kraft-admin health`. For `clock_ahead`: Set the clocks right, before records or offsets expire early."

      - alert: KraftIsrShrinking
        expr: increase(kafka_server_replicamanager_isrshrinks_total[3m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Followers of {{ $labels.instance }} keep falling behind'
          description: Followers have kept falling out of sync for 5 minutes.
          runbook: Find the slow follower with `kraft-admin partitions explain`, then check its disk and network. If replicas are being moved, lower the replication throttle.

      - alert: KraftLeaderImbalance
        expr: kafka_controller_kafkacontroller_preferredreplicaimbalancecount > 0 and kafka_controller_kafkacontroller_activecontrollercount == 1 unless on (kafka_cluster) kraft_broker_demoted
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} partitions are not led by their preferred replica'
          description: Leaders have been away from their preferred brokers for 30 minutes, while no broker is demoted.
          runbook: Run `kraft-admin topics elect` once all replicas are in sync.

      - alert: KraftLogDirOffline
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels: {severity: critical}
        annotations:
          summary: 'A log directory of {{ $labels.instance }} has failed'
          description: A log directory has failed.
          problems: log_dir_offline
          runbook: "Run `kraft-admin health`. For `log_dir_offline`: Repair or replace the disk, then run `kraft-admin log-dirs retry --broker ID`. See docs/repair/disks.md."

      - alert: KraftReplicaDamaged
        expr: kraft_damaged_replicas > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} replicas on {{ $labels.instance }} are damaged and not repaired'
          description: A replica has been damaged for 5 minutes.
          problems: damaged_replicas, unreadable_records
          runbook: "Run `kraft-admin health`. For `damaged_replicas`: Do not delete the damaged files. Keep the other replicas running until the damaged replica is repaired, and check its disk. See docs/repair/damage.md. For `unreadable_records`: Do not delete the damaged files. Start every replica of the partition. If the damaged records are gone for good, run `kraft-admin partitions give-up TOPIC PARTITION`. See docs/repair/damage.md."

      - alert: KraftDamageFound
        # The second half catches damage that was found before the first scrape.
        expr: increase(kraft_damage_found_total[1h]) > 0 or (kraft_damage_found_total > 0 and time() - process_start_time_seconds < 3600)
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} found damage in a log'
          description: A broker found corrupt data in the last hour.
          runbook: Repair is automatic. Check the disk and memory of the machine, and run `kraft-admin partitions verify` to find any other corrupt data.

      - alert: KraftDiskFull
        expr: kraft_disk_state == 2
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.dir }} of {{ $labels.instance }} refuses writes'
          description: A log directory refuses writes.
          problems: log_dir_full
          runbook: "Run `kraft-admin health`. For `log_dir_full`: Free space on the disk, or enlarge the disk. `kraft-admin log-dirs --broker ID` shows the largest topics on the disk. See docs/repair/disks.md#a-disk-is-full."

      - alert: KraftDiskFilling
        expr: kraft_disk_state == 1 or predict_linear(kraft_log_dir_free_bytes[30m], 4 * 3600) < 0 unless predict_linear(kraft_log_dir_free_bytes[30m], 4 * 3600) + predict_linear(kraft_log_dir_kept_bytes[30m], 4 * 3600) >= 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.dir }} of {{ $labels.instance }} will soon be full'
          description: Under 10% of a disk is free, or it will be full in 4 hours.
          problems: log_dir_low
          runbook: "Run `kraft-admin health`. For `log_dir_low`: Free space on the disk, or enlarge the disk. `kraft-admin log-dirs --broker ID` shows the largest topics on the disk. See docs/repair/disks.md#a-disk-is-full."

      - alert: KraftBrokerBusy
        expr: kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent < 0.3
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The data loops of {{ $labels.instance }} are almost saturated'
          description: A broker's threads that serve requests have been over 70% busy for 5 minutes.
          runbook: Check with `kraft-admin rebalance --plan` whether the load is spread evenly over the brokers. If the load is even, have producers send larger batches or add a broker.

      - alert: KraftProduceSlow
        expr: histogram_quantile(0.95, rate(kraft_request_duration_seconds_bucket{api="Produce"}[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Produce requests to {{ $labels.instance }} are slow'
          description: The 95th percentile of the produce latency has been over 100 ms for 5 minutes.
          runbook: See on the Grafana dashboard which stage of a produce request is slow. A high local time means that this broker is slow. A high remote time points to a slow flush, a slow follower or a replica move (`kraft-admin rebalance --status`).

      - alert: KraftConsumerLagging
        expr: max by (kafka_cluster, group, topic) (kraft_consumer_group_lag_seconds) > 300 unless on (kafka_cluster, group, topic) kraft_consumer_group_keeping_up == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Group {{ printf "%q" $labels.group }} is {{ humanizeDuration $value }} behind on {{ $labels.topic }}'
          description: A group has been over 5 minutes behind for 15 minutes, and its commit interval does not explain that.
          runbook: Run `kraft-admin groups describe`. Start or add consumers, or remove an abandoned group with `kraft-admin groups delete`.

      - alert: KraftShareGroupLagging
        expr: max by (kafka_cluster, group, topic) (kraft_share_group_lag_seconds) > 300
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Share group {{ printf "%q" $labels.group }} is {{ humanizeDuration $value }} behind on {{ $labels.topic }}'
          description: A share group's oldest unfinished record has been over 5 minutes old for 15 minutes.
          runbook: Run `kraft-admin groups describe`, which names the member that holds the oldest record. Start or add workers, or delete an abandoned group.

      - alert: KraftDeadLettersBlocked
        expr: sum by (kafka_cluster, group, topic) (kraft_share_group_blocked_dead_letters) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: 'The dead letters of share group {{ printf "%q" $labels.group }} for {{ $labels.topic }} cannot be written'
          description: A share group's dead letters could not be written for 2 minutes.
          problems: dead_letters_blocked
          runbook: "Run `kraft-admin health`. For `dead_letters_blocked`: Create or repair the dead letter topic of the share group that health names. `kraft-admin groups list` lists the groups. See docs/develop/share-groups.md#dead-letters."

      - alert: KraftTopicSilent
        expr: sum by (kafka_cluster, topic) (changes(kafka_topic_partition_current_offset{topic=~"name-your-topics-here"}[10m])) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.topic }} receives no records'
          description: A topic that you name in this alert rule has received nothing for 15 minutes.
          runbook: Check the producers of the topic, `kraft_produce_refused_total` and `kraft-admin topics describe`.

      - alert: KraftCertificateExpiring
        expr: kraft_tls_certificate_expiry_timestamp_seconds - time() < 14 * 86400 or kraft_tls_authority_expiry_timestamp_seconds - time() < 14 * 86400 or kraft_tls_reload_failed == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Listener {{ $labels.listener }} of {{ $labels.instance }} needs a new certificate{{ with $labels.subject }} for the authority {{ . }}{{ end }}'
          description: A certificate or one of its authorities expires within 14 days, or its replacement was refused.
          problems: certificate_expiring, key_store_refused
          runbook: "Run `kraft-admin health`. For `certificate_expiring`: Put a new certificate in the key store. If health names an authority, renew that one instead, in the store that health names and wherever it is trusted. The node reloads its stores by itself. See docs/secure/tls.md#renew-certificates. For `key_store_refused`: Correct the files of the key store or trust store. The log of the node says what is wrong with the files. See docs/secure/tls.md#renew-certificates."

      - alert: KraftOAuthKeysStale
        expr: kraft_oauth_keys == 0 or kraft_oauth_keys_age_seconds > 3 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Listener {{ $labels.listener }} of {{ $labels.instance }} has no current OAuth keys'
          description: A listener has no OAuth keys, or has not fetched them for three hours.
          runbook: Check the OAuth provider and `sasl.oauthbearer.jwks.endpoint.url`. The log of the node has the reason.

      - alert: KraftTierFailing
        expr: sum without (operation) (increase(kraft_tier_store_errors_total[3m])) > 0 or sum without (topic) (kraft_tier_failing_partitions) > 0 or kraft_tier_blocked_replicas > 0 or increase(kafka_server_brokertopicmetrics_remotedeleteerrors_total[3m]) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Tiered storage fails on {{ $labels.instance }}'
          description: The object store, a tiered partition or the deletion of objects has had errors for 5 minutes. The disks fill up meanwhile.
          problems: store_errors, tier_failing
          runbook: "Run `kraft-admin health`. For `store_errors`: Remove the cause that `kraft-admin tier status` names. The broker keeps trying by itself. For `tier_failing`: Remove the cause that `kraft-admin tier status TOPIC` names. The broker keeps trying by itself. See docs/scale/tiered-storage.md#when-the-store-fails."

      - alert: KraftMirrorStopped
        expr: sum by (kafka_cluster, mirror) (kraft_mirror_stopped_partitions) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Mirror {{ $labels.mirror }} has stopped in {{ $value }} partitions'
          description: A mirrored partition has stopped.
          problems: mirror_stopped
          runbook: "Run `kraft-admin health`. For `mirror_stopped`: If the topic was deleted and created again in the source cluster, save the records of this cluster's copy, and then delete the topic here. In other cases, run `kraft-admin mirror recopy MIRROR TOPIC -p PARTITION`. That command sets aside the records that were copied so far, and copies the partition anew. See docs/prepare/mirror-copies.md#a-partition-has-stopped."

      - alert: KraftMirrorLagging
        expr: max by (kafka_cluster, mirror) (kraft_mirror_lag_seconds) > 60 or max by (kafka_cluster, mirror) (kraft_mirror_problems) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Mirror {{ $labels.mirror }} does not keep up with its source'
          description: A mirror has been a minute behind, or had errors, for 5 minutes.
          problems: mirror_lagging, mirror_retrying, mirror_sync
          runbook: "Run `kraft-admin health`. For `mirror_lagging`: Check the network link to the source cluster, and the rate limit that `kraft-admin mirror status MIRROR` shows. For `mirror_retrying`: Remove the cause that `kraft-admin mirror status MIRROR TOPIC` names. The mirror keeps trying by itself. For `mirror_sync`: Remove the cause that health names. The mirror keeps trying by itself, and `kraft-admin mirror status MIRROR` shows its state."

      - alert: KraftMirrorSourceAhead
        expr: kraft_mirror_source_ahead_records > 0
        labels: {severity: critical}
        annotations:
          summary: 'The old source of mirror {{ $labels.mirror }} has {{ $value }} records that this cluster lacks'
          description: The old source of a promoted mirror has records that this cluster lacks.
          problems: mirror_source_ahead
          runbook: "Run `kraft-admin health`. For `mirror_source_ahead`: Stop the producers of the old source, then see `kraft-admin mirror reverse --help`. See docs/repair/lost-site.md."

      - alert: KraftMirrorWritableTwice
        expr: kraft_mirror_writable_twice_topics > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} topics of mirror {{ $labels.mirror }} can be written in both clusters'
          description: A promoted topic and its original both take writes, so they drift apart.
          problems: mirror_writable_twice
          runbook: "Run `kraft-admin health`. For `mirror_writable_twice`: Send all clients to one of the two clusters. If you choose this cluster, `kraft-admin mirror reverse MIRROR --dry-run` shows which records the old source would have to set aside. If you choose the old source, begin with `kraft-admin mirror discard MIRROR --force --dry-run`. See docs/repair/lost-site.md."

      - alert: KraftMirrorWritableNowhere
        expr: kraft_mirror_writable_nowhere_topics > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} topics of mirror {{ $labels.mirror }} may be read-only in both clusters'
          description: A switch has made topics read-only, and the other cluster has not taken them over or does not answer.
          problems: mirror_writable_nowhere
          runbook: "Run `kraft-admin health`. For `mirror_writable_nowhere`: Remove the cause that `kraft-admin mirror status MIRROR` names. If the other cluster is lost, promote the mirror by force, which makes the topics writable here. See docs/prepare/mirror-switches.md#when-a-switch-does-not-finish."

      - alert: KraftTopicNeedUnmet
        expr: kraft_log_unmet_topics > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot tier or compact {{ $value }} topics that ask for it'
          description: A topic is tiered or compacted, but one of its brokers has no store or no cleaner. The disks fill up meanwhile.
          problems: unmet_need
          runbook: "Run `kraft-admin health`. For `unmet_need`: Health names what the broker lacks. Add that to the broker and restart the broker, or change the configs of the topic."

      - alert: KraftCleanupPaused
        expr: kraft_log_cleanup_paused > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'Retention and compaction are paused on {{ $labels.instance }}'
          description: Retention and compaction have been paused for an hour.
          problems: cleanup_paused
          runbook: "Run `kraft-admin health`. For `cleanup_paused`: Check the retention of the topics, which a restore may have changed, then run `kraft-admin cleanup resume`."

      - alert: KraftBackupsStopped
        # After an outage of the whole cluster, an hourly schedule gets its turn first.
        expr: max by (kafka_cluster) (kraft_problems{code="backups_stopped"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'Regular backups have stopped{{ with printf "max(kraft_backup_age_seconds{kafka_cluster=%q})" $labels.kafka_cluster | query }}. The last whole one is {{ . | first | value | humanizeDuration }} old{{ end }}'
          description: Regular backups have been overdue for an hour.
          problems: backups_stopped
          runbook: "Run `kraft-admin health`. For `backups_stopped`: Check the machine or the job that runs kraft-admin backup create, and read its log. This warning ends with the next backup that succeeds. If you have stopped the backups on purpose, end it with kraft-admin accept ID, for which `kraft-admin history` has the ID. See docs/prepare/backup.md#when-backups-stop."

      - alert: KraftTierUploadsLate
        expr: kraft_tier_upload_lag_seconds > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.topic }} has waited {{ $value | humanizeDuration }} for an upload on {{ $labels.instance }}'
          description: An upload has been due for 20 minutes.
          problems: tier_late
          runbook: "Run `kraft-admin health`. For `tier_late`: Check the object store and the limit of the upload rate. `kraft-admin tier status TOPIC` shows how much data waits for its upload."

      - alert: KraftTierReadsSlow
        expr: rate(kraft_tier_store_seconds_total{operation="get"}[5m]) / rate(kraft_tier_store_calls_total{operation="get"}[5m]) > 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A read from the object store takes {{ $value | humanizeDuration }} on {{ $labels.instance }}'
          description: Reads from the object store have averaged over 2 seconds for 10 minutes.
          runbook: Check the load of the object store and the network. On the broker that the alert names, `kraft-admin tier check` measures how long each kind of request to the store takes.
