// SPDX-License-Identifier: Apache-2.0
// Counts the words of topic "lines" into topic "counts" with Kafka Streams: WordCount PROPERTIES-FILE.
import java.io.FileReader;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;

public class WordCount {
    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        settings.load(new FileReader(args[0]));
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        StreamsBuilder topology = new StreamsBuilder();
        topology.<String, String>stream("lines").flatMapValues(line -> List.of(line.split(" ")))
            .groupBy((key, word) -> word).count().toStream().mapValues(count -> count.toString()).to("counts");
        new KafkaStreams(topology.build(), settings).start();
        Thread.currentThread().join();
    }
}
