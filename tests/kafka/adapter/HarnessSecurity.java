// SPDX-License-Identifier: Apache-2.0
// Tests of the harness name their users and authorize them with classes in their own JVM. This gives a process the same effect
// with what Kraft has: the standard authorizer, mapping rules for certificates, and a LoginRelay before a plaintext listener.
package kraft.suite;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

final class HarnessSecurity {
    private static final String BUILDER_KEY = "principal.builder.class";
    /** The users that the tests' principal builders make of the subjects of their certificates. */
    private static final String MAPPING_RULES =
        "RULE:^O=A server,.*$/server/,RULE:^.*,CN=super-user$/server/,RULE:^.*,CN=client$/client/,DEFAULT";

    private final Map<Integer, LoginRelay> relays = new HashMap<>(); // by the port that clients know; they outlive restarts

    void adapt(NodeProcess node, Map<String, String> file) {
        if (!file.getOrDefault(Cluster.AUTHORIZER_KEY, "").isEmpty()) {
            file.put(Cluster.AUTHORIZER_KEY, Cluster.STANDARD_AUTHORIZER);
            file.merge("super.users", "User:ANONYMOUS", (others, adapter) -> others + ";" + adapter);
        }
        if (node.isBroker) {
            adaptListeners(node, file);
        }
        file.keySet().removeIf(key -> key.endsWith(BUILDER_KEY));
    }

    private void adaptListeners(NodeProcess node, Map<String, String> file) {
        List<String> listeners = new ArrayList<>();
        List<String> protocols = new ArrayList<>();
        for (String listener : file.get("listeners").split(",")) {
            String name = listener.substring(0, listener.indexOf(':'));
            String prefix = "listener.name." + name.toLowerCase(Locale.ROOT) + ".";
            String builder = file.getOrDefault(prefix + BUILDER_KEY, file.get(BUILDER_KEY));
            String protocol = Cluster.protocolOf(name, file);
            if (builder != null && protocol.equals("PLAINTEXT")) {
                LoginRelay relay = relays.computeIfAbsent(node.port(name), port -> new LoginRelay(port, name, builder));
                listener = name + "://localhost:" + relay.nodePort;
                protocol = "SASL_PLAINTEXT";
                acceptRelay(file, prefix);
            } else if (builder != null && protocol.equals("SSL")) {
                file.put("ssl.principal.mapping.rules", MAPPING_RULES);
            }
            listeners.add(listener);
            protocols.add(name + ":" + protocol);
        }
        if (protocols.stream().allMatch(pair -> pair.endsWith(":PLAINTEXT"))) {
            return;
        }
        String forAdapter = "," + Cluster.ADAPTER_LISTENER + "://" + node.address(Cluster.ADAPTER_LISTENER);
        protocols.addAll(List.of(Cluster.ADAPTER_LISTENER + ":PLAINTEXT", HarnessCluster.CONTROLLER_LISTENER + ":PLAINTEXT"));
        file.put("advertised.listeners", file.getOrDefault("advertised.listeners", file.get("listeners")) + forAdapter);
        file.put("listeners", String.join(",", listeners) + forAdapter);
        file.put(Cluster.PROTOCOLS_KEY, String.join(",", protocols));
        file.put("kraft.sasl.oauthbearer.allow.unsecured", "true");
    }

    /** The brokers cannot log in through a relay, so they use the adapter's listener among themselves. */
    private static void acceptRelay(Map<String, String> file, String listenerPrefix) {
        file.put(listenerPrefix + "sasl.enabled.mechanisms", "OAUTHBEARER");
        file.put(listenerPrefix + "oauthbearer.sasl.jaas.config",
            "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=\"node\";");
        file.remove("security.inter.broker.protocol");
        file.put("inter.broker.listener.name", Cluster.ADAPTER_LISTENER);
    }

    void close() {
        relays.values().forEach(LoginRelay::close);
    }
}
