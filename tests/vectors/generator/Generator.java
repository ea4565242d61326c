// SPDX-License-Identifier: Apache-2.0
// Writes the vectors that Apache Kafka's classes can make, as NAME.jsonl; tests/vectors/make.py runs it.
// Usage: Generator FOLDER JAR...    The jars are searched for messages, and must be on the class path too.
import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

public class Generator {
    public static void main(String[] args) throws Exception {
        Map<String, List<JsonNode>> files = new TreeMap<>();
        for (MessageClass message : MessageClass.findIn(Arrays.asList(args).subList(1, args.length))) {
            files.computeIfAbsent(message.file(), name -> new ArrayList<>()).addAll(Messages.of(message));
            files.computeIfAbsent("schemas", name -> new ArrayList<>()).add(Schemas.of(message));
        }
        files.put("apis", Tables.apis());
        files.put("errors", Tables.errors());
        files.put("features", Tables.features());
        files.put("configs", Configs.all());
        files.put("batches", Batches.all());
        files.put("hashes", Hashes.all());
        for (var file : files.entrySet())
            write(Path.of(args[0], file.getKey() + ".jsonl"), file.getValue());
    }

    private static void write(Path path, List<JsonNode> lines) throws IOException {
        Files.write(path, lines.stream().map(JsonNode::toString).toList());
    }
}
