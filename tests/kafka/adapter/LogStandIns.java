// SPDX-License-Identifier: Apache-2.0
// A broker's replica manager, log manager and logs, as far as its responses and its directories show them.
package kraft.suite;

import java.io.File;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import kafka.cluster.Partition;
import kafka.server.ReplicaManager;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.DescribeLogDirsRequestData;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsTopic;
import org.apache.kafka.common.requests.DescribeLogDirsRequest;
import org.apache.kafka.common.requests.DescribeLogDirsResponse;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.common.requests.ListOffsetsResponse;
import org.apache.kafka.common.requests.MetadataResponse.PartitionMetadata;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.LogManager;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.Option;
import scala.jdk.javaapi.OptionConverters;

record LogStandIns(Cluster cluster, NodeProcess broker, MetadataStandIn metadata) {
    ReplicaManager replicaManager() {
        return StandIn.of(ReplicaManager.class)
            .answer("onlinePartition", args -> onlinePartition((TopicPartition) args[0]))
            .answer("localLog", args -> OptionConverters.toScala(log((TopicPartition) args[0])))
            .get("logManager", this::logManager)
            .get("metadataCache", metadata::cache)
            .build();
    }

    LogManager logManager() {
        return StandIn.of(LogManager.class)
            .get("liveLogDirs", this::logDirs)
            .answer("getLog", args -> log((TopicPartition) args[0]))
            .build();
    }

    /** What the broker's metadata says about a partition of which it has a replica. */
    private Optional<PartitionMetadata> replica(TopicPartition id) {
        return broker.isRunning() ? metadata.partition(id).filter(known -> known.replicaIds.contains(broker.id)) : Optional.empty();
    }

    private Option<Partition> onlinePartition(TopicPartition id) {
        return OptionConverters.toScala(replica(id).map(known -> StandIn.of(Partition.class)
            .get("getLeaderEpoch", () -> known.leaderEpoch.orElseThrow())
            .get("leaderReplicaIdOpt", () -> OptionConverters.toScala(known.leaderId))
            .get("leaderLogIfLocal", () -> OptionConverters.toScala(leads(id, known) ? log(id) : Optional.empty()))
            .build()));
    }

    /** A broker's metadata can name it as the leader a moment before it serves the partition, and tests rely on the second. */
    private boolean leads(TopicPartition id, PartitionMetadata known) {
        return known.leaderId.equals(Optional.of(broker.id))
            && offset(id, ListOffsetsRequest.EARLIEST_TIMESTAMP, ListOffsetsRequest.CONSUMER_REPLICA_ID) >= 0;
    }

    private List<File> logDirs() {
        return Stream.of(broker.properties.getOrDefault("log.dirs", broker.properties.get("log.dir")).split(",")).map(File::new).toList();
    }

    /** Kraft creates a partition's directory at the first append, so an assigned replica counts as a log too. */
    private Optional<UnifiedLog> log(TopicPartition id) {
        if (replica(id).isEmpty() && logDirs().stream().noneMatch(logDir -> new File(logDir, id.toString()).exists())) {
            return Optional.empty();
        }
        return Optional.of(StandIn.of(UnifiedLog.class)
            .get("dir", () -> new File(logDirOf(id), id.toString()))
            .get("config", () -> new LogConfig(metadata.topicConfig(id.topic())))
            .get("logStartOffset", () -> offset(id, ListOffsetsRequest.EARLIEST_TIMESTAMP, ListOffsetsRequest.DEBUGGING_REPLICA_ID))
            .get("logEndOffset", () -> offset(id, ListOffsetsRequest.LATEST_TIMESTAMP, ListOffsetsRequest.DEBUGGING_REPLICA_ID))
            .build());
    }

    private String logDirOf(TopicPartition id) {
        if (!broker.isRunning()) {
            throw new NeedsBrokerObjects("UnifiedLog.dir of a stopped broker");
        }
        var request = new DescribeLogDirsRequest.Builder(new DescribeLogDirsRequestData().setTopics(null)).build();
        for (var logDir : cluster.ask(broker, request, DescribeLogDirsResponse.class).data().results()) {
            if (logDir.topics().stream().filter(topic -> topic.name().equals(id.topic())).flatMap(topic -> topic.partitions().stream())
                .anyMatch(partition -> partition.partitionIndex() == id.partition() && !partition.isFutureKey())) {
                return logDir.logDir();
            }
        }
        throw new IllegalStateException("broker " + broker.id + " lists " + id + " in no log directory");
    }

    /** Returns -1 for an error. Only the leader answers a consumer, but with the replica id for debugging a follower does too. */
    private long offset(TopicPartition id, long timestamp, int replicaId) {
        var partition = new ListOffsetsPartition().setPartitionIndex(id.partition()).setTimestamp(timestamp);
        ListOffsetsRequest request = ListOffsetsRequest.Builder.forConsumer(false, IsolationLevel.READ_UNCOMMITTED)
            .setTargetTimes(List.of(new ListOffsetsTopic().setName(id.topic()).setPartitions(List.of(partition)))).build((short) 7);
        request.data().setReplicaId(replicaId);
        return cluster.ask(broker, request, ListOffsetsResponse.class).data().topics().get(0).partitions().get(0).offset();
    }
}
