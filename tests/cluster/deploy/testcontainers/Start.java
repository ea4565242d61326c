// SPDX-License-Identifier: Apache-2.0
// Starts the image with Testcontainers for Java, prints its address, and stops it when standard input ends.
import java.util.List;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

public class Start {
    public static void main(String[] args) throws Exception {
        var image = DockerImageName.parse("kraft:0.8.0").asCompatibleSubstituteFor("apache/kafka");
        try (var kafka = new KafkaContainer(image)) {
            kafka.setPortBindings(List.of("127.0.0.1::9092"));
            kafka.withListener("localhost:19092");
            kafka.start();
            String servers = kafka.getBootstrapServers();
            System.out.println("servers " + servers);
            System.in.read();
        }
    }
}
