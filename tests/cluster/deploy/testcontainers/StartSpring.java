// SPDX-License-Identifier: Apache-2.0
// Lets Spring Boot start the image, prints the address that its producers get, and stops when standard input ends.
import java.util.List;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.testcontainers.service.connection.ServiceConnection;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.core.ProducerFactory;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

@EnableAutoConfiguration
public class StartSpring {
    @Bean
    @ServiceConnection
    KafkaContainer kafka() {
        var image = DockerImageName.parse("kraft:0.8.0").asCompatibleSubstituteFor("apache/kafka");
        var kafka = new KafkaContainer(image);
        kafka.setPortBindings(List.of("127.0.0.1::9092"));
        return kafka;
    }

    public static void main(String[] args) throws Exception {
        try (var context = SpringApplication.run(StartSpring.class)) {
            var servers = (List<?>) context.getBean(ProducerFactory.class).getConfigurationProperties().get("bootstrap.servers");
            System.out.println("servers " + servers.get(0));
            System.in.read();
        }
    }
}
