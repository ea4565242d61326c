// SPDX-License-Identifier: Apache-2.0
// Describes the fields of a message across its versions: their types, versions, tags and defaults.
//
// Kafka has one Schema for each version, and those know no defaults. So the Schemas are merged by the names of their
// fields, and the defaults are read from a new object of the message's class.
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.lang.reflect.ParameterizedType;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.types.BoundField;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.TaggedFields;
import org.apache.kafka.common.protocol.types.Type;

class Schemas {
    private static class MergedField {
        final String name;
        final TreeMap<Integer, Type> types = new TreeMap<>();   // by version
        final TreeMap<Integer, Integer> tags = new TreeMap<>(); // by version
        final Set<MergedField> predecessors = new HashSet<>();  // those that stand right before it in some version

        MergedField(String name) {
            this.name = name;
        }
    }

    private static final int NEVER = Integer.MAX_VALUE;

    private final int lastVersion;
    private final int firstFlexible;

    private Schemas(TreeMap<Integer, Schema> versions) {
        lastVersion = versions.lastKey();
        firstFlexible = versions.keySet().stream().filter(version -> isFlexible(versions.get(version))).findFirst().orElse(NEVER);
    }

    static JsonNode of(MessageClass message) throws ReflectiveOperationException {
        Schemas schemas = new Schemas(message.versions());
        ObjectNode line = Json.object().put("message", message.name()).put("api_key", message.apiKey());
        line.put("versions", message.versions().firstKey() + "-" + schemas.lastVersion);
        if (schemas.firstFlexible != NEVER)
            line.put("flexible", schemas.firstFlexible + "+");
        return line.set("fields", schemas.describeStruct(message.versions(), message.type()));
    }

    // "string" for COMPACT_NULLABLE_STRING.
    static String scalarName(Type type) {
        return type.toString().replace("COMPACT_", "").replace("NULLABLE_", "").toLowerCase(Locale.ROOT);
    }

    private static boolean isFlexible(Schema schema) {
        return Arrays.stream(schema.fields()).anyMatch(field -> field.def.type instanceof TaggedFields);
    }

    private static Type elementOf(Type type) {
        return type.arrayElementType().orElse(type);
    }

    private static List<MergedField> merge(TreeMap<Integer, Schema> versions) {
        Map<String, MergedField> merged = new LinkedHashMap<>();
        versions.forEach((version, schema) -> {
            MergedField previous = null;
            for (BoundField bound : schema.fields()) {
                if (bound.def.type instanceof TaggedFields tagged) {
                    tagged.fields().forEach((tag, definition) -> {
                        MergedField field = merged.computeIfAbsent(Json.fieldName(definition.name), MergedField::new);
                        field.types.put(version, definition.type);
                        field.tags.put(version, tag);
                    });
                    continue;
                }
                MergedField field = merged.computeIfAbsent(Json.fieldName(bound.def.name), MergedField::new);
                field.types.put(version, bound.def.type);
                if (previous != null)
                    field.predecessors.add(previous);
                previous = field;
            }
        });
        return inWireOrder(merged.values());
    }

    // A later version can put a field between two others.
    private static List<MergedField> inWireOrder(Collection<MergedField> fields) {
        List<MergedField> order = new ArrayList<>();
        while (order.size() < fields.size())
            order.add(fields.stream().filter(field -> !order.contains(field) && order.containsAll(field.predecessors)).findFirst().orElseThrow());
        return order;
    }

    private String range(Collection<Integer> versions) {
        int first = Collections.min(versions), last = Collections.max(versions);
        return last == lastVersion ? first + "+" : first == last ? "" + first : first + "-" + last;
    }

    private ArrayNode describeStruct(TreeMap<Integer, Schema> versions, Class<?> struct) throws ReflectiveOperationException {
        Object defaults = struct.getConstructor().newInstance();
        ArrayNode described = Json.MAPPER.createArrayNode();
        for (MergedField field : merge(versions)) {
            java.lang.reflect.Field member = struct.getDeclaredField(field.name);
            member.setAccessible(true);
            ObjectNode row = describeLayout(field);
            addDefault(row, member.get(defaults));
            Type type = field.types.lastEntry().getValue();
            if (elementOf(type) instanceof Schema) {
                Class<?> inner = type.isArray() ? elementClass(member) : member.getType();
                TreeMap<Integer, Schema> innerVersions = new TreeMap<>();
                field.types.forEach((version, each) -> innerVersions.put(version, (Schema) elementOf(each)));
                row.put("struct", inner.getSimpleName()).set("fields", describeStruct(innerVersions, inner));
            }
            described.add(row);
        }
        return described;
    }

    private ObjectNode describeLayout(MergedField field) {
        Type type = field.types.lastEntry().getValue();
        String element = elementOf(type) instanceof Schema ? "struct" : scalarName(elementOf(type));
        ObjectNode row = Json.object().put("name", field.name).put("versions", range(field.types.keySet()));
        row.put("type", (type.isArray() ? "[]" : "") + element);
        List<Integer> nullable = field.types.keySet().stream().filter(version -> field.types.get(version).isNullable()).toList();
        if (!nullable.isEmpty())
            row.put("nullable", range(nullable));
        if (!field.tags.isEmpty())
            row.put("tag", field.tags.lastEntry().getValue()).put("tagged", range(field.tags.keySet()));
        boolean hasLength = type.isArray() || element.matches("string|bytes|records");
        if (hasLength && field.types.lastKey() >= firstFlexible && !type.toString().startsWith("COMPACT"))
            row.put("compact", false);
        return row;
    }

    // Empty arrays, bytes and structs are left out.
    private static void addDefault(ObjectNode row, Object value) {
        if (value instanceof Uuid)
            row.put("default", value.toString());
        else if (value == null || value instanceof Number || value instanceof Boolean || value instanceof String)
            row.putPOJO("default", value);
    }

    // An array is a List<Element>, or a class that extends a collection of Element.
    private static Class<?> elementClass(java.lang.reflect.Field member) {
        var collection = member.getGenericType() instanceof ParameterizedType list ? list : member.getType().getGenericSuperclass();
        return (Class<?>) ((ParameterizedType) collection).getActualTypeArguments()[0];
    }
}
