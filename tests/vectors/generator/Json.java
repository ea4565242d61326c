// SPDX-License-Identifier: Apache-2.0
// The JSON forms that all files of vectors share.
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import org.apache.kafka.common.utils.Utils;

class Json {
    static final ObjectMapper MAPPER = new ObjectMapper();

    static ObjectNode object() {
        return MAPPER.createObjectNode();
    }

    static String hex(byte[] bytes) {
        return bytes == null ? null : HexFormat.of().formatHex(bytes);
    }

    static String hex(ByteBuffer bytes) {
        return hex(Utils.toNullableArray(bytes));
    }

    // Kafka's Schema objects say topic_id where its classes and their JSON say topicId.
    static String fieldName(String snakeCase) {
        String[] words = snakeCase.split("_");
        StringBuilder name = new StringBuilder(words[0]);
        for (int i = 1; i < words.length; i++)
            name.append(Character.toUpperCase(words[i].charAt(0))).append(words[i].substring(1));
        return name.toString().replaceFirst("^kraft", "kRaft");
    }
}
