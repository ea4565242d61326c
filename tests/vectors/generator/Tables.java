// SPDX-License-Identifier: Apache-2.0
// Kafka's tables of APIs, error codes and feature levels.
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.TreeMap;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.server.common.Feature;
import org.apache.kafka.server.common.FeatureVersion;
import org.apache.kafka.server.common.MetadataVersion;

class Tables {
    static List<JsonNode> apis() {
        List<JsonNode> lines = new ArrayList<>();
        for (ApiKeys api : ApiKeys.values()) {
            ObjectNode line = Json.object().put("key", api.id).put("name", api.name);
            line.put("min", api.oldestVersion()).put("max", api.latestVersion(true)).put("max_stable", api.latestVersion(false));
            line.put("cluster_action", api.clusterAction).put("forwardable", api.forwardable);
            ArrayNode listeners = line.putArray("listeners");
            api.messageType.listeners().forEach(listener -> listeners.add(listener.name().toLowerCase(Locale.ROOT)));
            ArrayNode headers = line.putArray("header_versions");
            for (short version = api.oldestVersion(); version <= api.latestVersion(true); version++)
                headers.addObject().put("version", version).put("request", api.requestHeaderVersion(version))
                    .put("response", api.responseHeaderVersion(version)).put("deprecated", api.isVersionDeprecated(version));
            lines.add(line);
        }
        return lines;
    }

    static List<JsonNode> errors() {
        List<JsonNode> lines = new ArrayList<>();
        for (Errors error : Errors.values())
            lines.add(Json.object().put("code", error.code()).put("name", error.name()).put("retriable", error.exception() instanceof RetriableException));
        return lines;
    }

    static List<JsonNode> features() {
        List<JsonNode> lines = new ArrayList<>();
        for (MetadataVersion version : MetadataVersion.VERSIONS)
            lines.add(metadataVersion(version));
        for (Feature feature : Feature.PRODUCTION_FEATURES)
            for (FeatureVersion version : feature.featureVersions())
                lines.add(featureLevel(feature, version));
        return lines;
    }

    private static JsonNode metadataVersion(MetadataVersion version) {
        return Json.object().put("feature", MetadataVersion.FEATURE_NAME).put("level", version.featureLevel()).put("name", version.version())
            .put("production", version.isProduction()).put("changes_metadata", version.didMetadataChange())
            .put("register_broker", version.registerBrokerRecordVersion())
            .put("partition_record", version.partitionRecordVersion()).put("partition_change", version.partitionChangeRecordVersion())
            .put("fetch_request", version.fetchRequestVersion()).put("list_offsets", version.listOffsetRequestVersion());
    }

    private static JsonNode featureLevel(Feature feature, FeatureVersion version) {
        ObjectNode line = Json.object().put("feature", feature.featureName()).put("level", version.featureLevel());
        line.put("production", version.featureLevel() <= feature.latestProduction()).put("bootstrap", version.bootstrapMetadataVersion().version());
        line.putPOJO("dependencies", new TreeMap<>(version.dependencies()));
        return line.put("latest_production", feature.latestProduction()).put("default_at_latest", feature.defaultLevel(MetadataVersion.latestProduction()));
    }
}
