// SPDX-License-Identifier: Apache-2.0
// A broker's metadata cache, answered from the broker's responses to Metadata and DescribeConfigs.
package kraft.suite;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.requests.DescribeConfigsRequest;
import org.apache.kafka.common.requests.DescribeConfigsResponse;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.common.requests.MetadataResponse.PartitionMetadata;
import org.apache.kafka.common.requests.MetadataResponse.TopicMetadata;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.metadata.LeaderRecoveryState;

final class MetadataStandIn {
    private final Cluster cluster;
    private final NodeProcess broker;
    private volatile MetadataResponse latest;

    MetadataStandIn(Cluster cluster, NodeProcess broker) {
        this.cluster = cluster;
        this.broker = broker;
    }

    KRaftMetadataCache cache() {
        return StandIn.of(KRaftMetadataCache.class)
            .answer("contains", args -> (args[0] instanceof TopicPartition id ? partition(id) : topic((String) args[0])).isPresent())
            .answer("numPartitions", args -> topic((String) args[0]).map(topic -> topic.partitionMetadata().size()))
            .answer("getTopicId", args -> topic((String) args[0]).map(TopicMetadata::topicId).orElse(Uuid.ZERO_UUID))
            .answer("getTopicName", args -> topicName((Uuid) args[0]))
            .answer("topicConfig", args -> topicConfig((String) args[0]))
            .answer("hasAliveBroker", args -> aliveBroker((Integer) args[0]).isPresent())
            .answer("getAliveBrokerNode", args -> aliveBroker((Integer) args[0]))
            .get("getAliveBrokerNodes", () -> new ArrayList<>(metadata().brokers()))
            .answer("getLeaderAndIsr", args -> partition(args).map(MetadataStandIn::leaderAndIsr))
            .answer("getPartitionLeaderEndpoint", args -> partition(args).map(this::leader))
            .answer("getPartitionReplicaEndpoints", args -> aliveReplicas((TopicPartition) args[0]))
            .build();
    }

    /** A stopped broker repeats its last response, because tests read the caches of stopped brokers too. */
    private MetadataResponse metadata() {
        if (broker.isRunning() || latest == null) {
            latest = cluster.metadata(broker);
        }
        return latest;
    }

    private Optional<Node> aliveBroker(int id) {
        return Optional.ofNullable(metadata().brokersById().get(id));
    }

    private Optional<TopicMetadata> topic(String name) {
        return metadata().topicMetadata().stream().filter(topic -> topic.topic().equals(name)).findFirst();
    }

    private Optional<String> topicName(Uuid id) {
        return metadata().topicMetadata().stream().filter(topic -> topic.topicId().equals(id)).map(TopicMetadata::topic).findFirst();
    }

    private Optional<PartitionMetadata> partition(Object[] topicAndIndex) {
        return partition(new TopicPartition((String) topicAndIndex[0], (Integer) topicAndIndex[1]));
    }

    Optional<PartitionMetadata> partition(TopicPartition id) {
        return topic(id.topic()).stream().flatMap(topic -> topic.partitionMetadata().stream())
            .filter(partition -> partition.partition() == id.partition()).findFirst();
    }

    private Map<Integer, Node> aliveReplicas(TopicPartition id) {
        Map<Integer, Node> brokers = new HashMap<>(metadata().brokersById());
        brokers.keySet().retainAll(partition(id).map(partition -> partition.replicaIds).orElse(List.of()));
        return brokers;
    }

    private Node leader(PartitionMetadata partition) {
        return partition.leaderId.flatMap(this::aliveBroker).orElse(Node.noNode());
    }

    private static LeaderAndIsr leaderAndIsr(PartitionMetadata partition) {
        return new LeaderAndIsr(partition.leaderId.orElse(LeaderAndIsr.NO_LEADER), partition.leaderEpoch.orElse(-1),
            partition.inSyncReplicaIds, LeaderRecoveryState.RECOVERED, -1);
    }

    /** The configs that are set on the topic itself. */
    Properties topicConfig(String topic) {
        var resource = new DescribeConfigsRequestData.DescribeConfigsResource()
            .setResourceType(ConfigResource.Type.TOPIC.id()).setResourceName(topic).setConfigurationKeys(null);
        var request = new DescribeConfigsRequest.Builder(new DescribeConfigsRequestData().setResources(List.of(resource))).build();
        Properties configs = new Properties();
        for (var config : cluster.ask(broker, request, DescribeConfigsResponse.class).data().results().get(0).configs()) {
            if (config.configSource() == DescribeConfigsResponse.ConfigSource.TOPIC_CONFIG.id()) {
                configs.put(config.name(), config.value());
            }
        }
        return configs;
    }
}
