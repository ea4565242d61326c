// SPDX-License-Identifier: Apache-2.0
// Stands before a plaintext listener whose users a Java class of the test names. For each connection it asks that class for the
// user, logs in at the node with an unsigned token for that user, and then only passes bytes.
package kraft.suite;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.Base64;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.requests.SaslAuthenticateRequest;
import org.apache.kafka.common.requests.SaslHandshakeRequest;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;
import org.apache.kafka.common.utils.Utils;

final class LoginRelay {
    private interface SocketWork {
        void run() throws IOException;
    }

    final int nodePort = Ports.take();
    private final ServerSocket server;

    LoginRelay(int port, String listener, String builderClass) {
        KafkaPrincipalBuilder builder;
        try {
            builder = Utils.newInstance(builderClass, KafkaPrincipalBuilder.class);
            server = new ServerSocket(port, 50, InetAddress.getLoopbackAddress());
        } catch (ClassNotFoundException | IOException e) {
            throw new IllegalStateException(e);
        }
        untilClosed(() -> {
            while (true) {
                Socket client = server.accept();
                String user = builder.build(new PlaintextAuthenticationContext(client.getInetAddress(), listener)).getName();
                untilClosed(() -> serve(client, user));
            }
        });
    }

    private void serve(Socket client, String user) throws IOException {
        try (client; Socket node = new Socket(InetAddress.getLoopbackAddress(), nodePort)) {
            client.setTcpNoDelay(true);
            node.setTcpNoDelay(true);
            logIn(node, user);
            untilClosed(() -> copy(node, client));
            copy(client, node);
        }
    }

    private static void logIn(Socket node, String user) throws IOException {
        long now = Instant.now().getEpochSecond();
        String claims = "{\"sub\":\"" + user + "\",\"iat\":" + now + ",\"exp\":" + (now + 3600) + "}";
        String token = base64("{\"alg\":\"none\"}") + "." + base64(claims) + ".";
        byte[] message = ("n,,\1auth=Bearer " + token + "\1\1").getBytes(StandardCharsets.UTF_8); // RFC 7628
        Requests.send(node, new SaslHandshakeRequest(new SaslHandshakeRequestData().setMechanism("OAUTHBEARER"), (short) 1));
        Requests.send(node, new SaslAuthenticateRequest(new SaslAuthenticateRequestData().setAuthBytes(message), (short) 1));
    }

    private static String base64(String json) {
        return Base64.getUrlEncoder().withoutPadding().encodeToString(json.getBytes(StandardCharsets.UTF_8));
    }

    private static void copy(Socket from, Socket to) throws IOException {
        try (to) {
            from.getInputStream().transferTo(to.getOutputStream());
        }
    }

    private static void untilClosed(SocketWork work) {
        Thread thread = new Thread(() -> {
            try {
                work.run();
            } catch (IOException closed) {
                // Each thread of the relay ends in this way.
            }
        }, "login-relay");
        thread.setDaemon(true);
        thread.start();
    }

    void close() {
        Utils.closeQuietly(server, "login relay");
    }
}
