// SPDX-License-Identifier: Apache-2.0
// Sends one request to one node. Kafka's clients would choose the node themselves, and tests would object to their threads.
package kraft.suite;

import java.io.DataInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;

final class Requests {
    private static final int TIMEOUT_MS = 15_000;

    private Requests() { }

    static AbstractResponse send(int port, AbstractRequest request) {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            socket.setSoTimeout(TIMEOUT_MS);
            return send(socket, request);
        } catch (IOException e) {
            throw new UncheckedIOException("port " + port + " does not answer " + request.apiKey(), e);
        }
    }

    static AbstractResponse send(Socket socket, AbstractRequest request) throws IOException {
        RequestHeader header = new RequestHeader(request.apiKey(), request.version(), "adapter", 1);
        ByteBuffer body = request.serializeWithHeader(header);
        socket.getOutputStream().write(ByteBuffer.allocate(4 + body.remaining()).putInt(body.remaining()).put(body).array());
        DataInputStream in = new DataInputStream(socket.getInputStream());
        byte[] response = new byte[in.readInt()];
        in.readFully(response);
        return AbstractResponse.parseResponse(ByteBuffer.wrap(response), header);
    }
}
