// SPDX-License-Identifier: Apache-2.0
// Fills each version of a message with random values, and lets Kafka encode it.
//
// The seed of a vector depends only on its class, version and number, so a new release leaves the old vectors as they are.
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.protocol.types.BoundField;
import org.apache.kafka.common.protocol.types.Field;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.TaggedFields;
import org.apache.kafka.common.protocol.types.Type;

class Messages {
    private enum Shape {
        EMPTY,  // no element in any array, and no tagged field
        SINGLE, // one element, and half of the tagged fields
        FULL,   // up to three elements, and all tagged fields
    }

    private static final List<Shape> SHAPES = List.of(Shape.EMPTY, Shape.SINGLE, Shape.FULL, Shape.FULL, Shape.FULL, Shape.FULL);
    // 130 characters need a compact length of two bytes.
    private static final String[] TEXTS = {
        "", "a", "topic-1", "orders.eu_west", "группа", "日本", "x".repeat(130), "consumer-group", "host.example", "PLAINTEXT"};
    private static final byte[] RECORDS = Batches.forMessages();
    private static final JsonNodeFactory NODES = JsonNodeFactory.instance;

    private final Random random;
    private final Shape shape;

    private Messages(Random random, Shape shape) {
        this.random = random;
        this.shape = shape;
    }

    static List<JsonNode> of(MessageClass message) {
        List<JsonNode> lines = new ArrayList<>();
        message.versions().forEach((version, schema) -> {
            for (int i = 0; i < SHAPES.size(); i++) {
                Random random = new Random((message.type().getName() + version + i).hashCode());
                try {
                    lines.add(line(message, version.shortValue(), new Messages(random, SHAPES.get(i)).struct(schema, 0)));
                } catch (Exception e) {
                    throw new IllegalStateException("cannot make a vector of " + message.name() + " version " + version, e);
                }
            }
        });
        return lines;
    }

    // The line has the fields as Kafka decodes them, which adds the defaults of absent tagged fields.
    private static JsonNode line(MessageClass message, short version, JsonNode fields) throws Exception {
        JsonNode parsed = Json.MAPPER.readTree(fields.toString()); // the converter expects the node types of a parser
        ByteBuffer bytes = encode(message.fromJson(parsed, version), version);
        ApiMessage decoded = message.decode(bytes, version);
        if (!bytes.equals(encode(decoded, version)))
            throw new IllegalStateException("Kafka encodes what it has decoded to other bytes");
        ObjectNode line = Json.object().put("message", message.name()).put("version", version).put("api_key", message.apiKey());
        line.set("json", message.toJson(decoded, version));
        return line.put("hex", Json.hex(bytes));
    }

    private static ByteBuffer encode(ApiMessage message, short version) {
        return MessageUtil.toByteBufferAccessor(message, version).buffer().rewind();
    }

    private boolean oneIn(int chances) {
        return random.nextInt(chances) == 0;
    }

    private JsonNode struct(Schema schema, int depth) {
        ObjectNode struct = Json.object();
        for (BoundField field : schema.fields()) {
            if (!(field.def.type instanceof TaggedFields tagged)) {
                struct.set(Json.fieldName(field.def.name), value(field.def.type, depth + 1));
                continue;
            }
            for (Field tag : tagged.fields().values())
                if (shape == Shape.FULL || (shape == Shape.SINGLE && random.nextBoolean()))
                    struct.set(Json.fieldName(tag.name), value(tag.type, depth + 1));
        }
        return struct;
    }

    private JsonNode array(Type element, int depth) {
        int count = switch (shape) {
            case EMPTY -> 0;
            case SINGLE -> 1;
            case FULL -> random.nextInt(depth > 2 ? 2 : 4);
        };
        ArrayNode array = NODES.arrayNode();
        for (int i = 0; i < count; i++)
            array.add(value(element, depth + 1));
        return array;
    }

    private JsonNode value(Type type, int depth) {
        if (type.isNullable() && oneIn(type.isArray() ? 5 : 4))
            return NODES.nullNode();
        if (type.isArray())
            return array(type.arrayElementType().orElseThrow(), depth);
        if (type instanceof Schema schema)
            return struct(schema, depth);
        return switch (Schemas.scalarName(type)) {
            case "records" -> NODES.binaryNode(oneIn(4) ? new byte[0] : RECORDS);
            case "bytes" -> NODES.binaryNode(bytes());
            case "string" -> NODES.textNode(TEXTS[random.nextInt(TEXTS.length)] + (oneIn(3) ? random.nextInt(100000) : ""));
            case "boolean" -> NODES.booleanNode(random.nextBoolean());
            case "int8" -> NODES.numberNode(number(Byte.MIN_VALUE, Byte.MAX_VALUE));
            case "int16" -> NODES.numberNode(number(Short.MIN_VALUE, Short.MAX_VALUE));
            case "uint16" -> NODES.numberNode(number(0, 0xffff));
            case "int32" -> NODES.numberNode(number(Integer.MIN_VALUE, Integer.MAX_VALUE));
            case "uint32" -> NODES.numberNode(number(0, 0xffffffffL));
            case "int64" -> NODES.numberNode(number(Long.MIN_VALUE, Long.MAX_VALUE));
            case "float64" -> NODES.numberNode(oneIn(3) ? 0.0 : random.nextDouble() * 1e6 - 5e5);
            case "uuid" -> NODES.textNode((oneIn(4) ? Uuid.ZERO_UUID : new Uuid(random.nextLong(), random.nextLong())).toString());
            default -> throw new IllegalStateException("Kafka has the new type " + type + "; add it here and to the codec");
        };
    }

    private byte[] bytes() {
        byte[] bytes = new byte[oneIn(4) ? 0 : random.nextInt(160)];
        random.nextBytes(bytes);
        return bytes;
    }

    // Most numbers are extremes or usual defaults.
    private long number(long min, long max) {
        return switch (random.nextInt(7)) {
            case 0 -> min;
            case 1 -> max;
            case 2 -> 0;
            case 3 -> 1;
            case 4 -> min < 0 ? -1 : 2;
            default -> max == Long.MAX_VALUE ? random.nextLong() : min + (long) (random.nextDouble() * (max - min));
        };
    }
}
