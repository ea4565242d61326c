// SPDX-License-Identifier: Apache-2.0
// What Kafka computes from keys, group ids and uuids: hashes, partitions, checksums and text forms.
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.zip.CRC32C;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.utils.Utils;

class Hashes {
    // Java hashes UTF-16, so one string has a character that takes two code units.
    private static final List<String> STRINGS = List.of(
        "", "a", "ab", "abc", "abcd", "my-group", "console-consumer-12345", "группа", "日本語のグループ", "emoji-😀-x", "connect-cluster", "x".repeat(300));
    private static final int SHORT_KEYS = 20; // one of each length, because hashes treat the last bytes apart
    private static final int LONG_KEYS = 20;
    private static final int UUIDS = 10;

    static List<JsonNode> all() {
        Random random = new Random(1);
        List<JsonNode> lines = new ArrayList<>();
        for (String text : STRINGS)
            lines.add(withHashes(Json.object().put("string", text), text.getBytes(StandardCharsets.UTF_8))
                .put("java_hash_code", text.hashCode()).put("coordinator_partition_of_50", Utils.abs(text.hashCode()) % 50));
        for (int i = 0; i < SHORT_KEYS + LONG_KEYS; i++) {
            byte[] key = new byte[i < SHORT_KEYS ? i : random.nextInt(300)];
            random.nextBytes(key);
            lines.add(withHashes(Json.object().put("hex", Json.hex(key)), key));
        }
        for (int i = 0; i < UUIDS; i++) {
            long high = random.nextLong(), low = random.nextLong();
            byte[] bytes = ByteBuffer.allocate(16).putLong(high).putLong(low).array();
            lines.add(Json.object().put("uuid", new Uuid(high, low).toString()).put("hex", Json.hex(bytes)));
        }
        return lines;
    }

    static long crc32c(byte[] bytes) {
        CRC32C crc = new CRC32C();
        crc.update(bytes);
        return crc.getValue();
    }

    private static ObjectNode withHashes(ObjectNode line, byte[] key) {
        int hash = Utils.murmur2(key);
        return line.put("murmur2", hash).put("partition_of_7", Utils.toPositive(hash) % 7).put("crc32c", crc32c(key));
    }
}
