// SPDX-License-Identifier: Apache-2.0
// One of Kafka's generated classes of requests, responses and records, with the layout of each of its versions.
import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Readable;
import org.apache.kafka.common.protocol.types.Schema;

record MessageClass(Class<?> type, Class<?> converter, TreeMap<Integer, Schema> versions) {
    private static final String CONVERTER = "JsonConverter";

    // Kafka generates a class NAMEJsonConverter beside each message NAME, so no list of the messages is needed.
    static List<MessageClass> findIn(List<String> jars) throws IOException, ReflectiveOperationException {
        List<MessageClass> found = new ArrayList<>();
        for (String path : jars) {
            try (JarFile jar = new JarFile(path)) {
                for (String entry : jar.stream().map(JarEntry::getName).sorted().toList()) {
                    if (!entry.endsWith(CONVERTER + ".class") || entry.contains("$") || entry.endsWith("/" + CONVERTER + ".class"))
                        continue;
                    MessageClass message = load(entry.replace(CONVERTER + ".class", "").replace('/', '.'));
                    if (message != null && !message.versions.isEmpty()) // a removed API has no version
                        found.add(message);
                }
            }
        }
        return found;
    }

    // Null for the few converters that serve a whole family of messages.
    private static MessageClass load(String name) throws ReflectiveOperationException {
        Class<?> type;
        try {
            type = Class.forName(name);
        } catch (ClassNotFoundException e) {
            return null;
        }
        if (type.isInterface() || !ApiMessage.class.isAssignableFrom(type))
            return null;
        Schema[] schemas = (Schema[]) type.getField("SCHEMAS").get(null);
        TreeMap<Integer, Schema> versions = new TreeMap<>();
        for (int version = 0; version < schemas.length; version++)
            if (schemas[version] != null)
                versions.put(version, schemas[version]);
        return new MessageClass(type, Class.forName(name + CONVERTER), versions);
    }

    String name() {
        return type.getSimpleName();
    }

    int apiKey() throws ReflectiveOperationException {
        return ((ApiMessage) type.getConstructor().newInstance()).apiKey();
    }

    // The file of its vectors, such as "requests" or "coordinator_group".
    String file() {
        String path = type.getName();
        if (path.contains(".common.message."))
            return path.endsWith("RequestData") ? "requests" : path.endsWith("ResponseData") ? "responses" : "other";
        if (path.contains(".metadata."))
            return "metadata";
        return path.replaceFirst(".*kafka\\.(.*)\\.generated.*", "$1").replace('.', '_');
    }

    ApiMessage decode(ByteBuffer bytes, short version) throws ReflectiveOperationException {
        return (ApiMessage) type.getConstructor(Readable.class, short.class).newInstance(new ByteBufferAccessor(bytes.duplicate()), version);
    }

    ApiMessage fromJson(JsonNode json, short version) throws ReflectiveOperationException {
        return (ApiMessage) converter.getMethod("read", JsonNode.class, short.class).invoke(null, json, version);
    }

    JsonNode toJson(ApiMessage message, short version) throws ReflectiveOperationException {
        return (JsonNode) converter.getMethod("write", type, short.class, boolean.class).invoke(null, message, version, true);
    }
}
