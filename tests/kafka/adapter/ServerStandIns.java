// SPDX-License-Identifier: Apache-2.0
// The broker and controller objects that tests hold. They answer from a process's properties, or ask it by the protocol.
package kraft.suite;

import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import kafka.network.SocketServer;
import kafka.raft.KafkaRaftManager;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kafka.server.KafkaApis;
import kafka.server.KafkaConfig;
import kafka.server.SharedServer;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.MetadataResponse.TopicMetadata;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.coordinator.group.Group;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.image.loader.MetadataLoader;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.raft.KafkaRaftClient;
import org.apache.kafka.raft.LeaderAndEpoch;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.raft.RaftLog;

public final class ServerStandIns {
    private final Cluster cluster;
    private final Map<Map<String, String>, KafkaConfig> configs = new ConcurrentHashMap<>(); // parsing one is slow

    public ServerStandIns(Cluster cluster) {
        this.cluster = cluster;
    }

    private <T> StandIn<T> server(Class<T> type, NodeProcess node) {
        return StandIn.of(type)
            .get("config", () -> config(node))
            .get("clusterId", () -> cluster.id)
            .run("shutdown", node::stop)
            .run("awaitShutdown", () -> { }) // shutdown has waited
            .get("socketServer", () -> socketServer(node))
            .get("raftManager", () -> raftManager(node));
    }

    public BrokerServer broker(NodeProcess node) {
        MetadataStandIn metadata = new MetadataStandIn(cluster, node);
        LogStandIns logs = new LogStandIns(cluster, node, metadata);
        SecurityStandIns security = new SecurityStandIns(cluster, node);
        return server(BrokerServer.class, node)
            .run("startup", () -> cluster.startBroker(node))
            .get("isShutdown", () -> !node.isRunning())
            .get("brokerState", () -> state(node))
            .answer("boundPort", args -> port(node, (ListenerName) args[0]))
            .get("metadataCache", metadata::cache)
            .get("replicaManager", logs::replicaManager)
            .get("logManager", logs::logManager)
            .get("authorizerPlugin", security::authorizer)
            .get("credentialProvider", security::credentialProvider)
            .get("tokenCache", () -> security.tokenCache(() -> appliedOffset(node)))
            .get("groupCoordinator", () -> groupCoordinator(node))
            .get("sharedServer", () -> sharedServer(node))
            .get("dataPlaneRequestProcessor", () -> StandIn.of(KafkaApis.class)
                .get("brokerId", () -> node.id)
                .get("authorizerPlugin", security::authorizer)
                .get("metadataCache", metadata::cache)
                .get("isConsumerGroupProtocolEnabled", () -> hasConsumerProtocol(node))
                .build())
            .build();
    }

    public ControllerServer controller(NodeProcess node) {
        return server(ControllerServer.class, node)
            .run("startup", node::start)
            .get("authorizerPlugin", new SecurityStandIns(cluster, node)::authorizer)
            .get("controller", () -> StandIn.of(Controller.class)
                .get("isActive", () -> isActive(node))
                .get("findAllTopicIds", () -> CompletableFuture.completedFuture(topicIds()))
                .build())
            .build();
    }

    private KafkaConfig config(NodeProcess node) {
        return configs.computeIfAbsent(Map.copyOf(node.properties), properties -> new KafkaConfig(properties, false));
    }

    private boolean hasConsumerProtocol(NodeProcess node) {
        return config(node).groupCoordinatorRebalanceProtocols().contains(Group.GroupType.CONSUMER);
    }

    private BrokerState state(NodeProcess node) {
        return cluster.isServing(node) ? BrokerState.RUNNING : node.isRunning() ? BrokerState.STARTING : BrokerState.NOT_RUNNING;
    }

    /** Only a broker can be asked who leads, and a test may have none yet. */
    private boolean isActive(NodeProcess controller) {
        boolean isAlone = cluster.nodes().stream().filter(node -> node.isController).count() == 1;
        return controller.isRunning() && (isAlone || cluster.quorum().leaderId() == controller.id);
    }

    private Map<String, Uuid> topicIds() {
        return cluster.metadata(cluster.runningBrokers().get(0)).topicMetadata().stream()
            .collect(Collectors.toMap(TopicMetadata::topic, TopicMetadata::topicId));
    }

    private static int port(NodeProcess node, ListenerName listener) {
        return node.ports.get(listener.value());
    }

    private SocketServer socketServer(NodeProcess node) {
        return StandIn.of(SocketServer.class)
            .answer("boundPort", args -> port(node, (ListenerName) args[0]))
            .get("config", () -> config(node))
            .build();
    }

    /** Tests create the offsets topic themselves, with these configs. */
    private static GroupCoordinator groupCoordinator(NodeProcess node) {
        String segmentBytes = node.properties.getOrDefault("offsets.topic.segment.bytes", "104857600");
        Map<String, String> configs = Map.of("cleanup.policy", "compact", "compression.type", "producer", "segment.bytes", segmentBytes);
        return StandIn.of(GroupCoordinator.class).get("groupMetadataTopicConfigs", () -> configs).build();
    }

    private SharedServer sharedServer(NodeProcess node) {
        MetadataLoader loader = StandIn.of(MetadataLoader.class).get("lastAppliedOffset", () -> appliedOffset(node)).build();
        return StandIn.of(SharedServer.class).get("loader", () -> loader).build();
    }

    public KafkaRaftManager<?> raftManager(NodeProcess node) {
        return StandIn.of(KafkaRaftManager.class)
            .get("raftLog", () -> StandIn.of(RaftLog.class).get("endOffset", () -> new LogOffsetMetadata(metadataLogEnd(node))).build())
            .get("client", () -> StandIn.of(KafkaRaftClient.class).get("leaderAndEpoch", this::quorumLeader).build())
            .build();
    }

    private LeaderAndEpoch quorumLeader() {
        var quorum = cluster.quorum();
        boolean hasLeader = quorum.errorCode() == 0 && quorum.leaderId() >= 0;
        return new LeaderAndEpoch(hasLeader ? OptionalInt.of(quorum.leaderId()) : OptionalInt.empty(), quorum.leaderEpoch());
    }

    private long metadataLogEnd(NodeProcess node) {
        var quorum = cluster.quorum();
        return Stream.concat(quorum.currentVoters().stream(), quorum.observers().stream())
            .filter(replica -> replica.replicaId() == node.id).mapToLong(replica -> replica.logEndOffset()).findFirst().orElse(0);
    }

    /** The last committed record that the node has fetched. Whether it has applied that record cannot be seen from outside. */
    private long appliedOffset(NodeProcess node) {
        return Math.min(metadataLogEnd(node), cluster.quorum().highWatermark()) - 1;
    }
}
