// SPDX-License-Identifier: Apache-2.0
// A member of a share group on the Java client: ShareWorker BOOTSTRAP. See worker.py.
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

public class ShareWorker {
    static AcknowledgeType verdict(int number, int deliveries) {
        if (number % 10 == 3)
            return AcknowledgeType.REJECT;
        return number % 100 == 99 || (number % 10 == 7 && deliveries == 1) ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
    }

    public static void main(String[] args) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "group.id", "workers", "share.acknowledgement.mode", "explicit",
            "max.poll.records", 20, "fetch.max.wait.ms", 100);
        var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("jobs"));
        while (true) {
            var accepting = new ArrayList<ConsumerRecord<String, String>>();
            var jobs = consumer.poll(Duration.ofSeconds(1));
            long polled = System.currentTimeMillis();
            for (var job : jobs) {
                var ack = verdict(Integer.parseInt(job.value()), job.deliveryCount().orElseThrow());
                if (ack == AcknowledgeType.ACCEPT) {
                    System.out.println("accepting " + job.value());
                    accepting.add(job);
                }
                consumer.acknowledge(job, ack);
            }
            Thread.sleep(20);
            consumer.commitSync(Duration.ofSeconds(10)).forEach((where, error) -> {
                for (var job : accepting)
                    if (error.isEmpty() && job.partition() == where.partition())
                        System.out.println("accepted " + job.value() + " " + job.deliveryCount().get() + " " + polled + " " + System.currentTimeMillis());
            });
        }
    }
}
