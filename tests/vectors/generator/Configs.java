// SPDX-License-Identifier: Apache-2.0
// Kafka's config keys of brokers, topics, groups, client metrics and quotas.
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.ConfigDef.ConfigKey;
import org.apache.kafka.coordinator.group.GroupConfig;
import org.apache.kafka.server.config.AbstractKafkaConfig;
import org.apache.kafka.server.config.DynamicBrokerConfig;
import org.apache.kafka.server.config.QuotaConfig;
import org.apache.kafka.server.config.ServerTopicConfigSynonyms;
import org.apache.kafka.server.metrics.ClientMetricsConfigs;
import org.apache.kafka.storage.internals.log.LogConfig;

class Configs {
    static List<JsonNode> all() {
        List<JsonNode> lines = new ArrayList<>();
        Map<String, String> modes = DynamicBrokerConfig.dynamicConfigUpdateModes();
        for (ObjectNode line : keys("broker", AbstractKafkaConfig.CONFIG_DEF))
            lines.add(line.put("dynamic", modes.getOrDefault(line.get("name").asText(), "read-only")));
        for (ObjectNode line : keys("topic", LogConfig.configDefCopy()))
            lines.add(withBrokerKeys(line));
        lines.addAll(keys("group", GroupConfig.CONFIG_DEF));
        lines.addAll(keys("client-metrics", ClientMetricsConfigs.configDef()));
        lines.addAll(keys("user-client-quota", QuotaConfig.userAndClientQuotaConfigs()));
        lines.addAll(keys("ip-quota", QuotaConfig.ipConfigs()));
        return lines;
    }

    private static List<ObjectNode> keys(String kind, ConfigDef definition) {
        return new TreeMap<>(definition.configKeys()).values().stream().map(key -> describe(kind, key)).toList();
    }

    private static ObjectNode describe(String kind, ConfigKey key) {
        ObjectNode line = Json.object().put("kind", kind).put("name", key.name).put("type", key.type.name());
        if (key.hasDefault())
            line.put("default", ConfigDef.convertToString(key.defaultValue, key.type));
        else
            line.put("required", true);
        if (key.validator != null)
            line.put("valid", key.validator.toString());
        return line.put("importance", key.importance.name()).put("internal", key.internalConfig);
    }

    // The broker keys that give a topic key its default, strongest first.
    private static ObjectNode withBrokerKeys(ObjectNode line) {
        var synonyms = ServerTopicConfigSynonyms.ALL_TOPIC_CONFIG_SYNONYMS.getOrDefault(line.get("name").asText(), List.of());
        List<String> names = synonyms.stream().map(synonym -> synonym.name()).toList();
        if (!names.isEmpty())
            line.put("server_key", names.get(0));
        if (names.size() > 1)
            line.putPOJO("server_keys", names);
        return line;
    }
}
