// SPDX-License-Identifier: Apache-2.0
// A producer on default settings that prints "PARTITION SENT ACKED" (monotonic nanoseconds) for each record.
// Usage: AckTimes BOOTSTRAP TOPIC PARTITIONS
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

public class AckTimes {
    public static void main(String[] args) throws InterruptedException {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0]);
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        while (!System.out.checkError()) {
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
