// SPDX-License-Identifier: Apache-2.0
// Starts the image with Testcontainers, produces a record and reads it in a consumer group.
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

public class RoundTrip {
    public static void main(String[] args) throws Exception {
        try (var kafka = new KafkaContainer(DockerImageName.parse("kraft").asCompatibleSubstituteFor("apache/kafka"))) {
            kafka.setPortBindings(List.of("127.0.0.1::9092"));
            kafka.withListener("localhost:19092").start();
            Map<String, Object> config =
                Map.of("bootstrap.servers", kafka.getBootstrapServers(), "group.id", "readers", "auto.offset.reset", "earliest");
            try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
                 var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
                producer.send(new ProducerRecord<>("greetings", "hello")).get();
                consumer.subscribe(List.of("greetings"));
                consumer.poll(Duration.ofSeconds(60)).forEach(record -> System.out.println("received " + record.value()));
            }
        }
    }
}
