// SPDX-License-Identifier: Apache-2.0
// A producer on default settings that prints "PARTITION SENT ACKED" (monotonic nanoseconds) for each record.
// Each line on standard input replaces the producer and prints "renewed". KEY=VALUE words in it set the new one's config.
// Usage: AckTimes BOOTSTRAP TOPIC PARTITIONS [PERIOD_MS [RECORD_BYTES]]
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.InterruptException;
import org.apache.kafka.common.serialization.StringSerializer;

public class AckTimes {
    public static void main(String[] args) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        Thread sender = start(args, "");
        for (String line; (line = input.readLine()) != null;) {
            sender.interrupt(); // send() blocks for a minute once its cluster is gone
            sender.join(5000);
            sender = start(args, line);
            System.out.println("renewed");
        }
    }

    static Thread start(String[] args, String settings) {
        var config = new HashMap<String, Object>(Map.of("bootstrap.servers", args[0]));
        for (String word : settings.split(" "))
            if (!word.isEmpty())
                config.put(word.split("=", 2)[0], word.split("=", 2)[1]);
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        var sender = new Thread(() -> sendUntilInterrupted(producer, args));
        sender.setDaemon(true);
        sender.start();
        return sender;
    }

    static void sendUntilInterrupted(KafkaProducer<String, String> producer, String[] args) {
        String value = "v".repeat(args.length > 4 ? Integer.parseInt(args[4]) : 1);
        try {
            while (true) {
                for (int partition = 0; partition < Integer.parseInt(args[2]); partition++) {
                    long sent = System.nanoTime();
                    producer.send(new ProducerRecord<>(args[1], partition, null, value), (stored, error) -> {
                        if (error == null)
                            System.out.println(stored.partition() + " " + sent + " " + System.nanoTime());
                    });
                }
                Thread.sleep(args.length > 3 ? Integer.parseInt(args[3]) : 5);
            }
        } catch (InterruptedException | InterruptException e) {
            Thread.interrupted();
            producer.close(Duration.ZERO);
        }
    }
}
