// SPDX-License-Identifier: Apache-2.0
// A consume-transform-produce worker on the Java client: Pipeline BOOTSTRAP TRANSACTIONAL-ID. See pipeline.py.
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Pipeline {
    public static void main(String[] args) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "transactional.id", args[1], "transaction.timeout.ms", 10000,
            "group.id", "pipeline", "group.protocol", "consumer", "enable.auto.commit", false, "auto.offset.reset", "earliest",
            "isolation.level", "read_committed");
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("input"));
        while (true) {
            var records = consumer.poll(Duration.ofMillis(200));
            if (records.isEmpty())
                continue;
            var group = consumer.groupMetadata();
            producer.beginTransaction();
            for (var record : records)
                producer.send(new ProducerRecord<>("output", record.partition(), null, "done-" + record.value()));
            producer.flush();
            producer.sendOffsetsToTransaction(records.nextOffsets(), group);
            Thread.sleep(100);
            producer.commitTransaction();
            System.out.println("committed");
        }
    }
}
