// SPDX-License-Identifier: Apache-2.0
// The cases of test_logins.py for the Java client.
import com.fasterxml.jackson.databind.ObjectMapper;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Login {
    static final String PACKAGE = "org.apache.kafka.common.security.";

    record Case(String server, String ca, String mechanism, String user, String secret, String topic) {}

    static Map<String, Object> settings(Case c) throws Exception {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", c.server, "security.protocol", "SASL_SSL",
            "ssl.truststore.type", "PEM", "ssl.truststore.location", c.ca, "sasl.mechanism", c.mechanism, "auto.offset.reset", "earliest"));
        String module = c.mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
        if (c.mechanism.equals("OAUTHBEARER")) {
            module = "oauthbearer.OAuthBearerLoginModule";
            String url = "file:" + Files.writeString(Path.of(c.topic + ".token"), c.secret).toAbsolutePath();
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", url);
            settings.put("sasl.oauthbearer.token.endpoint.url", url);
            settings.put("sasl.login.callback.handler.class", PACKAGE + "oauthbearer.OAuthBearerLoginCallbackHandler");
        }
        if (c.mechanism.equals("GSSAPI")) {
            settings.put("sasl.kerberos.service.name", "kafka");
            settings.put("sasl.jaas.config",
                "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true principal=\"%s\" keyTab=\"%s\";".formatted(c.user, c.secret));
            return settings;
        }
        settings.put("sasl.jaas.config", "%s%s required username=\"%s\" password=\"%s\";".formatted(PACKAGE, module, c.user, c.secret));
        return settings;
    }

    static String attempt(Case c) throws Exception {
        try (var consumer = new KafkaConsumer<>(settings(c), new StringDeserializer(), new StringDeserializer())) {
            consumer.partitionsFor(c.topic);
            try (var producer = new KafkaProducer<>(settings(c), new StringSerializer(), new StringSerializer())) {
                producer.send(new ProducerRecord<>(c.topic, "ok")).get();
            }
            consumer.assign(List.of(new TopicPartition(c.topic, 0)));
            return consumer.poll(Duration.ofSeconds(60)).iterator().next().value();
        }
    }

    public static void main(String[] args) throws Exception {
        var results = System.out;
        System.setOut(System.err); // for the client's log
        for (String line : new String(System.in.readAllBytes()).split("\n")) {
            try {
                results.println(attempt(new ObjectMapper().readValue(line, Case.class)));
            } catch (Exception e) {
                results.println(e + ": " + e.getCause());
            }
        }
    }
}
