// SPDX-License-Identifier: Apache-2.0
// The processes of one test, and what they can be asked. Kafka has two ways to set up a cluster, and each has a subclass.
package kraft.suite;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.BooleanSupplier;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.DescribeQuorumResponseData;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.DescribeQuorumRequest;
import org.apache.kafka.common.requests.DescribeQuorumResponse;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;
import org.apache.kafka.common.utils.Utils;

public abstract class Cluster {
    /** A broker gets this plaintext listener for the adapter's requests if its own listeners ask for a login or a certificate. */
    static final String ADAPTER_LISTENER = "ADAPTER";
    static final String AUTHORIZER_KEY = "authorizer.class.name";
    static final String STANDARD_AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    static final String PROTOCOLS_KEY = "listener.security.protocol.map";
    private static final Duration START_TIME = Duration.ofSeconds(60);
    private static final int POLL_MS = 20;

    public boolean keepsFiles; // for a test that starts a second cluster in the same directory
    final String id;
    final Path directory;
    final Map<Integer, NodeProcess> nodes = new ConcurrentSkipListMap<>();

    Cluster(String id, Path directory) {
        this.id = id;
        this.directory = directory;
    }

    /** The listener on which the node answers the adapter; empty if it has none. */
    abstract Optional<String> openListener(NodeProcess node);

    public Collection<NodeProcess> nodes() {
        return nodes.values();
    }

    List<NodeProcess> runningBrokers() {
        return nodes().stream().filter(node -> node.isBroker && node.isRunning()).toList();
    }

    static String protocolOf(String listener, Map<String, String> properties) {
        for (String pair : properties.getOrDefault(PROTOCOLS_KEY, "").split(",")) {
            if (pair.strip().startsWith(listener + ":")) {
                return pair.substring(pair.indexOf(':') + 1).strip();
            }
        }
        return listener;
    }

    <T extends AbstractResponse> T ask(NodeProcess node, AbstractRequest request, Class<T> response) {
        return response.cast(Requests.send(node.port(openListener(node).orElseThrow()), request));
    }

    MetadataResponse metadata(NodeProcess broker) {
        MetadataRequestData allTopics = new MetadataRequestData().setTopics(null).setAllowAutoTopicCreation(false);
        return ask(broker, new MetadataRequest(allTopics, (short) 12), MetadataResponse.class);
    }

    /** Who leads the quorum, and how much of the metadata log each node has. */
    DescribeQuorumResponseData.PartitionData quorum() {
        NodeProcess broker = runningBrokers().stream().findFirst()
            .orElseThrow(() -> new IllegalStateException("no broker runs that could describe the quorum"));
        var data = DescribeQuorumRequest.singletonRequest(new TopicPartition("__cluster_metadata", 0));
        var request = new DescribeQuorumRequest.Builder(data).build((short) 1);
        return ask(broker, request, DescribeQuorumResponse.class).data().topics().get(0).partitions().get(0);
    }

    /** The unfenced brokers that this one knows; none while it does not answer. */
    private Set<Integer> brokersKnownTo(NodeProcess broker) {
        try {
            return metadata(broker).brokersById().keySet();
        } catch (UncheckedIOException starting) {
            return Set.of();
        }
    }

    boolean isServing(NodeProcess broker) {
        return broker.isRunning() && brokersKnownTo(broker).contains(broker.id);
    }

    /** Returns when the broker serves, as the start of a broker in the JVM does. */
    void startBroker(NodeProcess broker) {
        broker.start();
        await(() -> isServing(broker), "broker " + broker.id + " does not serve");
    }

    public void awaitBrokers() {
        List<NodeProcess> brokers = runningBrokers();
        List<Integer> ids = brokers.stream().map(broker -> broker.id).toList();
        await(() -> brokers.stream().allMatch(broker -> brokersKnownTo(broker).containsAll(ids)), "the brokers do not know each other");
    }

    private void await(BooleanSupplier condition, String failure) {
        Instant end = Instant.now().plus(START_TIME);
        while (death().isEmpty() && !condition.getAsBoolean()) {
            if (Instant.now().isAfter(end) || Thread.currentThread().isInterrupted()) {
                throw new IllegalStateException(failure);
            }
            Utils.sleep(POLL_MS);
        }
        death().ifPresent(lastWords -> {
            throw new IllegalStateException(lastWords);
        });
    }

    private Optional<String> death() {
        return nodes().stream().flatMap(node -> node.death().stream()).findFirst();
    }

    /** Ends the nodes and adds their logs to the test's output. Fails the test if a node has ended by itself. */
    public void close() {
        death().ifPresent(Failures::addDeath);
        nodes().forEach(NodeProcess::kill);
        nodes().forEach(node -> System.out.println("---- the log of node " + node.id + "\n" + node.log()));
        nodes.clear();
        try {
            if (!keepsFiles) {
                Utils.delete(directory.toFile());
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
