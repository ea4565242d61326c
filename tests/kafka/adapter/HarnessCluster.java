// SPDX-License-Identifier: Apache-2.0
// The cluster of a test that extends QuorumTestHarness: one controller, to which the test adds brokers.
package kraft.suite;

import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import kafka.server.KRaftQuorumImplementation;
import kafka.server.KafkaBroker;
import kafka.server.KafkaConfig;
import kafka.server.QuorumTestHarness;
import net.bytebuddy.implementation.bind.annotation.Argument;
import net.bytebuddy.implementation.bind.annotation.This;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.metadata.storage.Formatter;
import org.apache.kafka.server.common.Feature;
import org.apache.kafka.server.common.MetadataVersion;
import org.junit.jupiter.api.TestInfo;
import scala.Option;
import scala.jdk.javaapi.CollectionConverters;

public final class HarnessCluster extends Cluster {
    static final String CONTROLLER_LISTENER = "CONTROLLER";

    private final List<String> formatOptions = new ArrayList<>(List.of("--cluster-id", id, "--ignore-formatted"));
    private final ServerStandIns standIns = new ServerStandIns(this);
    private final HarnessSecurity security = new HarnessSecurity();
    private final NodeProcess controller;

    /** Runs in place of the method with which the harness starts its controller; see Patches. */
    public static KRaftQuorumImplementation newQuorum(@This Object test, @Argument(0) TestInfo info, @Argument(1) Properties changes)
        throws IOException {
        QuorumTestHarness harness = (QuorumTestHarness) test;
        Properties properties = new Properties();
        CollectionConverters.asJava(harness.kraftControllerConfigs(info)).forEach(properties::putAll);
        properties.putAll(changes);
        HarnessCluster cluster = new HarnessCluster(harness, properties);
        return StandIn.of(KRaftQuorumImplementation.class)
            .answer("createBroker", args -> cluster.addBroker((KafkaConfig) args[0], (Boolean) args[2]))
            .get("createBroker$default$2", () -> Time.SYSTEM) // Scala keeps the default of each argument in such a method
            .get("createBroker$default$3", () -> true)
            .get("createBroker$default$4", Option::empty)
            .get("controllerServer", () -> cluster.standIns.controller(cluster.controller))
            .get("clusterId", () -> cluster.id)
            .run("shutdown", cluster::close)
            .build();
    }

    private HarnessCluster(QuorumTestHarness harness, Properties properties) throws IOException {
        super(Uuid.randomUuid().toString(), Files.createTempDirectory("cluster-"));
        addFeatures(harness.metadataVersion());
        harness.addFormatterSettings(new Formatter() {
            @Override
            public Formatter setScramArguments(List<String> users) {
                users.forEach(user -> formatOptions.addAll(List.of("--add-scram", user)));
                return this;
            }
        });
        controller = new NodeProcess(Integer.parseInt(properties.getProperty("node.id", "1000")), false, true, directory);
        controller.set(properties);
        controller.set(Map.of("process.roles", "controller", "node.id", controller.id, "log.dirs", directory.resolve("metadata"),
            "metadata.log.dir", directory.resolve("metadata"), "listeners", CONTROLLER_LISTENER + "://:0",
            "controller.listener.names", CONTROLLER_LISTENER, "log.segment.delete.delay.ms", 1000));
        add(controller);
        controller.start();
    }

    /** Tests ask for a metadata.version that is still in development, and get the newest released one. */
    private void addFeatures(MetadataVersion wanted) {
        MetadataVersion version = wanted.isAtLeast(MetadataVersion.latestProduction()) ? MetadataVersion.latestProduction() : wanted;
        formatOptions.addAll(List.of("--feature", MetadataVersion.FEATURE_NAME + "=" + version.featureLevel()));
        for (Feature feature : Feature.PRODUCTION_FEATURES) {
            if (feature != Feature.KRAFT_VERSION) {
                formatOptions.addAll(List.of("--feature", feature.featureName() + "=" + feature.defaultLevel(version)));
            }
        }
    }

    private void add(NodeProcess node) {
        node.properties.put("controller.quorum.voters", controller.id + "@" + controller.address(CONTROLLER_LISTENER));
        node.assignPorts();
        node.adaptFile = file -> security.adapt(node, file);
        nodes.put(node.id, node);
        node.format(formatOptions);
    }

    /** Tests also restart a broker in this way, with the same id and other properties. It then keeps its ports. */
    private KafkaBroker addBroker(KafkaConfig config, boolean start) {
        NodeProcess broker = nodes.getOrDefault(config.nodeId(), new NodeProcess(config.nodeId(), true, false, directory));
        broker.properties.clear();
        broker.set(config.originals());
        add(broker);
        if (start) {
            startBroker(broker);
        }
        return standIns.broker(broker);
    }

    @Override
    Optional<String> openListener(NodeProcess node) {
        if (node.isController) {
            return Optional.of(CONTROLLER_LISTENER);
        }
        if (node.ports.containsKey(ADAPTER_LISTENER)) {
            return Optional.of(ADAPTER_LISTENER);
        }
        return node.ports.keySet().stream().filter(listener -> !listener.equals(CONTROLLER_LISTENER)).findFirst();
    }

    @Override
    public void close() {
        security.close();
        super.close();
    }
}
