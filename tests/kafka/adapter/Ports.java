// SPDX-License-Identifier: Apache-2.0
// Free ports on loopback. They lie below the kernel's ephemeral range, so no client takes one while its node is stopped.
package kraft.suite;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;

final class Ports {
    private static final int FIRST = 21000;
    private static final int END = 29000;
    private static final int PER_JVM = 250;
    /** The first port of this JVM's range stays bound, which tells the other JVMs that the range is taken. */
    private static final ServerSocket CLAIM = claimRange();
    private static int last;

    private Ports() { }

    private static ServerSocket claimRange() {
        for (int port = FIRST; port < END; port += PER_JVM) {
            ServerSocket claim = bind(port);
            if (claim != null) {
                return claim;
            }
        }
        throw new IllegalStateException("no range of ports is free; run fewer JVMs at once");
    }

    static synchronized int take() {
        for (int tries = 1; tries < PER_JVM; tries++) {
            last = last % (PER_JVM - 1) + 1;
            try (ServerSocket free = bind(CLAIM.getLocalPort() + last)) {
                if (free != null) {
                    return free.getLocalPort();
                }
            } catch (IOException e) {
                throw new IllegalStateException(e);
            }
        }
        throw new IllegalStateException("no port after " + CLAIM.getLocalPort() + " is free");
    }

    /** Returns null if the port is in use. */
    private static ServerSocket bind(int port) {
        try {
            return new ServerSocket(port, 1, InetAddress.getLoopbackAddress());
        } catch (IOException inUse) {
            return null;
        }
    }
}
