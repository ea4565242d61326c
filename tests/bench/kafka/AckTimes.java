// SPDX-License-Identifier: Apache-2.0
// A producer on default settings that prints "PARTITION SENT ACKED" (monotonic nanoseconds) for each record.
// Each byte on standard input replaces the producer with a new one and prints "renewed".
// Usage: AckTimes BOOTSTRAP TOPIC PARTITIONS
import java.time.Duration;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

public class AckTimes {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0]);
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        while (!System.out.checkError()) {
            if (System.in.available() > 0 && System.in.read() >= 0) {
                producer.close(Duration.ZERO);
                producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
                System.out.println("renewed");
            }
            for (int partition = 0; partition < Integer.parseInt(args[2]); partition++) {
                long sent = System.nanoTime();
                producer.send(new ProducerRecord<>(args[1], partition, null, "v"), (stored, error) -> {
                    if (error == null)
                        System.out.println(stored.partition() + " " + sent + " " + System.nanoTime());
                });
            }
            Thread.sleep(5);
        }
    }
}
