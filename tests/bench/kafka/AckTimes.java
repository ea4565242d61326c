// SPDX-License-Identifier: Apache-2.0
// A producer on default settings that prints "PARTITION SENT ACKED" (monotonic nanoseconds) for each record.
// Each line on standard input replaces the producer and prints "renewed". KEY=VALUE words in it set the new one's config.
// Usage: AckTimes BOOTSTRAP TOPIC PARTITIONS [PERIOD_MS]
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

public class AckTimes {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0]);
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        var input = new BufferedReader(new InputStreamReader(System.in));
        while (!System.out.checkError()) {
            if (input.ready()) {
                var changed = new HashMap<>(config);
                for (String word : input.readLine().split(" "))
                    if (!word.isEmpty())
                        changed.put(word.split("=", 2)[0], word.split("=", 2)[1]);
                producer.close(Duration.ZERO);
                producer = new KafkaProducer<>(changed, new StringSerializer(), new StringSerializer());
                System.out.println("renewed");
            }
            for (int partition = 0; partition < Integer.parseInt(args[2]); partition++) {
                long sent = System.nanoTime();
                producer.send(new ProducerRecord<>(args[1], partition, null, "v"), (stored, error) -> {
                    if (error == null)
                        System.out.println(stored.partition() + " " + sent + " " + System.nanoTime());
                });
            }
            Thread.sleep(args.length > 3 ? Integer.parseInt(args[3]) : 5);
        }
    }
}
