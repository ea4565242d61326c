// SPDX-License-Identifier: Apache-2.0
// The cluster of a test that uses KafkaClusterTestKit. The test's TestKitNodes give its ids, directories, listeners and features.
package kraft.suite;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.metadata.FeatureLevelRecord;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.test.SslManager;
import org.apache.kafka.common.test.TestKitNode;
import org.apache.kafka.common.test.TestKitNodes;
import org.apache.kafka.server.common.KRaftVersion;
import org.apache.kafka.server.common.MetadataVersion;

public final class KitCluster extends Cluster {
    public final SslManager certificates = new SslManager();
    private final TestKitNodes layout;
    private final Map<Integer, Uuid> initialVoters; // their directory ids; empty for a static quorum
    private final String clientListener;
    private final String controllerListener;

    public KitCluster(TestKitNodes layout, Map<String, Object> properties, Map<Integer, Uuid> initialVoters) {
        super(layout.clusterId(), Path.of(layout.baseDirectory()));
        this.layout = layout;
        this.initialVoters = initialVoters;
        clientListener = layout.brokerListenerName().value();
        controllerListener = layout.controllerListenerName().value();
        TreeSet<Integer> ids = new TreeSet<>(layout.controllerNodes().keySet());
        ids.addAll(layout.brokerNodes().keySet());
        for (int nodeId : ids) {
            boolean isBroker = layout.brokerNodes().containsKey(nodeId);
            nodes.put(nodeId, new NodeProcess(nodeId, isBroker, layout.controllerNodes().containsKey(nodeId), directory));
        }
        nodes().forEach(node -> configure(node, properties));
    }

    private void configure(NodeProcess node, Map<String, Object> common) {
        TestKitNode broker = layout.brokerNodes().get(node.id);
        TestKitNode controller = layout.controllerNodes().get(node.id);
        Map<String, String> properties = node.properties;
        node.set(common);
        properties.put("node.id", String.valueOf(node.id));
        properties.put("process.roles", !node.isBroker ? "controller" : node.isController ? "broker,controller" : "broker");
        properties.put("metadata.log.dir", (node.isController ? controller : broker).metadataDirectory());
        properties.put("log.dirs", node.isBroker ? String.join(",", broker.logDataDirectories()) : controller.metadataDirectory());
        if (initialVoters.isEmpty()) {
            properties.put("controller.quorum.voters", listControllers(voter -> voter.id + "@" + voter.address(controllerListener)));
        } else {
            properties.put("controller.quorum.bootstrap.servers", controllerAddresses());
        }
        properties.putIfAbsent("listeners", defaultListeners(node));
        properties.putIfAbsent("inter.broker.listener.name", clientListener);
        properties.putIfAbsent("controller.listener.names", controllerListener);
        properties.putIfAbsent(PROTOCOLS_KEY, clientListener + ":" + layout.brokerListenerProtocol() + ","
            + controllerListener + ":" + layout.controllerListenerProtocol());
        addCredentials(properties, clientListener, layout.brokerListenerProtocol());
        addCredentials(properties, controllerListener, layout.controllerListenerProtocol());
        if (node.isBroker) {
            properties.remove("controller.quorum.auto.join.enable"); // tests set it for all nodes, and mean the pure controllers
            node.set(broker.propertyOverrides());
        }
        if (node.isController) {
            node.set(controller.propertyOverrides());
        }
        node.assignPorts();
        if (openListener(node).equals(Optional.of(ADAPTER_LISTENER))) {
            node.adaptFile = file -> addAdapterListener(node, file);
        }
    }

    private String defaultListeners(NodeProcess node) {
        String forClients = clientListener + "://:0";
        String forQuorum = controllerListener + "://:0";
        return !node.isBroker ? forQuorum : node.isController ? forClients + "," + forQuorum : forClients;
    }

    private static void addAdapterListener(NodeProcess node, Map<String, String> file) {
        String listener = "," + ADAPTER_LISTENER + "://" + node.address(ADAPTER_LISTENER);
        file.computeIfPresent("listeners", (key, others) -> others + listener);
        file.computeIfPresent("advertised.listeners", (key, others) -> others + listener);
        file.computeIfPresent(PROTOCOLS_KEY, (key, others) -> others + "," + ADAPTER_LISTENER + ":PLAINTEXT");
    }

    /** The tests' clients come with these certificates, users and passwords. */
    private void addCredentials(Map<String, String> properties, String listener, SecurityProtocol protocol) {
        if (protocol == SecurityProtocol.SSL || protocol == SecurityProtocol.SASL_SSL) {
            certificates.createSslConfig().forEach((key, value) -> properties.putIfAbsent(key, NodeProcess.text(value)));
        }
        if (protocol != SecurityProtocol.SASL_PLAINTEXT && protocol != SecurityProtocol.SASL_SSL) {
            return;
        }
        List.of("sasl.enabled.mechanisms", "sasl.mechanism.inter.broker.protocol", "sasl.mechanism.controller.protocol")
            .forEach(key -> properties.putIfAbsent(key, "PLAIN"));
        if (properties.get("sasl.enabled.mechanisms").contains("PLAIN")) {
            properties.putIfAbsent(AUTHORIZER_KEY, STANDARD_AUTHORIZER);
            properties.putIfAbsent("super.users", "User:plain-admin");
            properties.putIfAbsent("listener.name." + listener.toLowerCase(Locale.ROOT) + ".plain.sasl.jaas.config",
                "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"plain-admin\" password=\"plain-admin-secret\""
                + " user_plain-admin=\"plain-admin-secret\" user_plain-user1=\"plain-user1-secret\";");
        }
    }

    /** The properties decide, because some tests secure a listener that their layout calls plaintext. */
    @Override
    Optional<String> openListener(NodeProcess node) {
        if (!node.isBroker) {
            return Optional.empty();
        }
        return Optional.of(protocolOf(clientListener, node.properties).equals("PLAINTEXT") ? clientListener : ADAPTER_LISTENER);
    }

    public String brokerAddresses() {
        return nodes().stream().filter(node -> node.isBroker).map(node -> node.address(clientListener)).collect(Collectors.joining(","));
    }

    public String controllerAddresses() {
        return listControllers(node -> node.address(controllerListener));
    }

    private String listControllers(Function<NodeProcess, String> entry) {
        return nodes().stream().filter(node -> node.isController).map(entry).collect(Collectors.joining(","));
    }

    public void format() throws IOException {
        String voters = initialVoters.entrySet().stream()
            .map(voter -> voter.getKey() + "@" + nodes.get(voter.getKey()).address(controllerListener) + ":" + voter.getValue())
            .collect(Collectors.joining(","));
        for (NodeProcess node : nodes()) {
            List<String> options = new ArrayList<>(List.of("--cluster-id", id, "--ignore-formatted"));
            options.addAll(featureOptions());
            if (initialVoters.isEmpty()) {
                node.format(options);
                continue;
            }
            // A voter that is listed with another directory than its own has had its disk replaced, and starts without a log.
            boolean isVoter = node.isController && directoryId(node).equals(initialVoters.get(node.id));
            options.addAll(isVoter ? List.of("--initial-controllers", voters) : List.of("--no-initial-controllers"));
            node.format(options);
            if (node.isController && !isVoter) {
                setDirectoryId(node);
            }
        }
    }

    /** Tests ask for a metadata.version that is still in development, and get the newest released one. */
    private List<String> featureOptions() {
        List<String> levels = new ArrayList<>();
        for (var record : layout.bootstrapMetadata().records()) {
            if (record.message() instanceof FeatureLevelRecord feature) {
                boolean isMetadata = feature.name().equals(MetadataVersion.FEATURE_NAME);
                int newest = isMetadata ? MetadataVersion.latestProduction().featureLevel() : Short.MAX_VALUE;
                levels.add(feature.name() + "=" + Math.min(feature.featureLevel(), newest));
            }
        }
        layout.disabledFeatures().forEach(feature -> levels.add(feature + "=0"));
        return levels.stream().filter(level -> !level.startsWith(KRaftVersion.FEATURE_NAME)) // it follows from the kind of quorum
            .flatMap(level -> List.of("--feature", level).stream()).toList();
    }

    private Uuid directoryId(NodeProcess controller) {
        return layout.controllerNodes().get(controller.id).metadataDirectoryId();
    }

    /** Formatting has chosen a random id, but tests expect a controller to join the quorum with the one in their layout. */
    private void setDirectoryId(NodeProcess controller) throws IOException {
        Path file = Path.of(controller.properties.get("metadata.log.dir"), "meta.properties");
        Files.writeString(file, Files.readString(file).replaceAll("(?m)^directory\\.id=.*", "directory.id=" + directoryId(controller)));
    }

    public void start() {
        nodes().forEach(NodeProcess::start);
        awaitBrokers();
    }

    public void restartBroker(int brokerId, Map<String, Object> changes) {
        NodeProcess broker = nodes.get(brokerId);
        broker.stop();
        broker.set(changes);
        startBroker(broker);
    }

    @Override
    public void close() {
        try {
            certificates.close();
        } catch (IOException e) {
            throw new IllegalStateException(e);
        } finally {
            super.close();
        }
    }
}
