// SPDX-License-Identifier: Apache-2.0
// Gives Kafka's tests a cluster of processes. It comes first on the class path, and so hides Kafka's class of this name, which
// starts brokers inside the JVM. The two share only the signatures that the compiled tests call.
package org.apache.kafka.common.test;

import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import kafka.raft.KafkaRaftManager;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kraft.suite.KitCluster;
import kraft.suite.NeedsBrokerObjects;
import kraft.suite.NodeProcess;
import kraft.suite.ServerStandIns;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.controller.Controller;

public class KafkaClusterTestKit implements AutoCloseable {
    public static class Builder {
        private final TestKitNodes layout;
        private final Map<String, Object> properties = new HashMap<>();
        private final Map<Integer, Uuid> initialVoters = new TreeMap<>();
        private boolean keepsFiles;

        public Builder(TestKitNodes layout) {
            this.layout = layout;
        }

        public Builder setConfigProp(String key, Object value) {
            properties.put(key, value);
            return this;
        }

        public Builder setStandalone(boolean onlyFirstVotes) {
            if (onlyFirstVotes) {
                TestKitNode first = layout.controllerNodes().get(layout.controllerNodes().firstKey());
                initialVoters.put(first.id(), first.metadataDirectoryId());
            }
            return this;
        }

        public Builder setInitialVoterSet(Map<Integer, Uuid> voters) {
            initialVoters.putAll(voters);
            return this;
        }

        public Builder setDeleteOnClose(boolean deletes) {
            keepsFiles = !deletes;
            return this;
        }

        public KafkaClusterTestKit build() {
            KitCluster cluster = new KitCluster(layout, properties, initialVoters);
            cluster.keepsFiles = keepsFiles;
            return new KafkaClusterTestKit(layout, cluster);
        }
    }

    private final TestKitNodes layout;
    private final KitCluster cluster;
    private final ServerStandIns standIns;
    private final Map<Integer, BrokerServer> brokers = new TreeMap<>();
    private final Map<Integer, ControllerServer> controllers = new TreeMap<>();
    private final MockFaultHandler noFaults = new MockFaultHandler("processes report no faults here");

    private KafkaClusterTestKit(TestKitNodes layout, KitCluster cluster) {
        this.layout = layout;
        this.cluster = cluster;
        standIns = new ServerStandIns(cluster);
        for (NodeProcess node : cluster.nodes()) {
            if (node.isBroker) {
                brokers.put(node.id, standIns.broker(node));
            }
            if (node.isController) {
                controllers.put(node.id, standIns.controller(node));
            }
        }
    }

    public void format() throws IOException {
        cluster.format();
    }

    public void startup() {
        cluster.start();
    }

    public void waitForReadyBrokers() {
        cluster.awaitBrokers();
    }

    public void restartBroker(int id, Map<String, Object> changes) {
        cluster.restartBroker(id, changes);
    }

    public Admin admin() {
        return admin(Map.of());
    }

    public Admin admin(Map<String, Object> properties) {
        return admin(properties, false);
    }

    public Admin admin(Map<String, Object> properties, boolean askControllers) {
        Map<String, Object> all = new HashMap<>(askControllers
            ? Map.of("bootstrap.controllers", bootstrapControllers()) : Map.of("bootstrap.servers", bootstrapServers()));
        all.putAll(properties);
        return Admin.create(all);
    }

    public String bootstrapServers() {
        return cluster.brokerAddresses();
    }

    public String bootstrapControllers() {
        return cluster.controllerAddresses();
    }

    public Map<Integer, BrokerServer> brokers() {
        return brokers;
    }

    public Map<Integer, ControllerServer> controllers() {
        return controllers;
    }

    public Controller waitForActiveController() {
        throw new NeedsBrokerObjects("QuorumController");
    }

    public Map<Integer, KafkaRaftManager<?>> raftManagers() {
        Map<Integer, KafkaRaftManager<?>> managers = new TreeMap<>();
        cluster.nodes().forEach(node -> managers.put(node.id, standIns.raftManager(node)));
        return managers;
    }

    public TestKitNodes nodes() {
        return layout;
    }

    public MockFaultHandler fatalFaultHandler() {
        return noFaults;
    }

    public MockFaultHandler nonFatalFaultHandler() {
        return noFaults;
    }

    public SslManager sslManager() {
        return cluster.certificates;
    }

    @Override
    public void close() {
        cluster.close();
    }
}
