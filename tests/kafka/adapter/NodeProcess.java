// SPDX-License-Identifier: Apache-2.0
// One kraft-server process, with its properties and the ports of its listeners.
package kraft.suite;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.apache.kafka.common.config.types.Password;

public final class NodeProcess {
    private static final Path PROGRAMS = Path.of(System.getProperty("kraft.programs"));
    private static final int STOP_SECONDS = 15;
    private static final String JAAS_FILE = "java.security.auth.login.config";
    private static final String KRB5_FILE = "java.security.krb5.conf";

    public final int id;
    public final boolean isBroker;
    public final boolean isController;
    final Map<String, String> properties = new TreeMap<>(); // as the test sees them
    final Map<String, Integer> ports = new TreeMap<>();     // by the listener's name
    Consumer<Map<String, String>> adaptFile = file -> { };  // changes a copy of the properties before each start
    private final Path configFile;
    private final Path logFile;
    private volatile Process process; // null before the first start, and after a stop that the test asked for

    NodeProcess(int id, boolean isBroker, boolean isController, Path directory) {
        this.id = id;
        this.isBroker = isBroker;
        this.isController = isController;
        configFile = directory.resolve("node-" + id + ".properties");
        logFile = directory.resolve("node-" + id + ".log");
    }

    /** Sets properties from the objects that tests give as values. A null value removes its key. */
    void set(Map<?, ?> values) {
        values.forEach((key, value) -> properties.compute(key.toString(), (same, old) -> value == null ? null : text(value)));
    }

    static String text(Object value) {
        if (value instanceof Collection<?> list) {
            return list.stream().map(NodeProcess::text).collect(Collectors.joining(","));
        }
        return value instanceof Password password ? password.value() : value.toString();
    }

    int port(String listener) {
        return ports.computeIfAbsent(listener, name -> Ports.take());
    }

    String address(String listener) {
        return "localhost:" + port(listener);
    }

    /** Tests leave the ports to the kernel, but the adapter must know them. A listener without a host is kept to loopback. */
    void assignPorts() {
        properties.computeIfPresent("listeners", (key, listeners) -> withPorts(listeners));
        properties.computeIfPresent("advertised.listeners", (key, listeners) -> withPorts(listeners));
    }

    private String withPorts(String listeners) {
        List<String> assigned = new ArrayList<>();
        for (String listener : listeners.split(",")) {
            String name = listener.substring(0, listener.indexOf("://")).strip();
            String host = listener.substring(listener.indexOf("://") + 3, listener.lastIndexOf(':'));
            int port = Integer.parseInt(listener.substring(listener.lastIndexOf(':') + 1).strip());
            if (port != 0) {
                ports.put(name, port);
            }
            assigned.add(name + "://" + (host.isEmpty() ? "localhost" : host) + ":" + port(name));
        }
        return String.join(",", assigned);
    }

    private String writeConfig() throws IOException {
        Map<String, String> adapted = new TreeMap<>(properties);
        // Kafka's defaults, which the tests expect
        adapted.putIfAbsent("log.flush.interval.messages", Long.toString(Long.MAX_VALUE));
        adapted.putIfAbsent("default.replication.factor", "1");
        adapted.putIfAbsent("min.insync.replicas", "1");
        adapted.putIfAbsent("offsets.retention.minutes", "10080");
        adapted.putIfAbsent("group.share.delivery.count.limit", "5");
        adapted.putIfAbsent(Cluster.AUTHORIZER_KEY, ""); // some tests give only the controller an authorizer
        adaptFile.accept(adapted);
        Properties file = new Properties();
        file.putAll(adapted);
        Files.createDirectories(configFile.getParent());
        try (Writer out = Files.newBufferedWriter(configFile)) {
            file.store(out, null);
        }
        return configFile.toString();
    }

    void format(List<String> options) {
        try {
            ProcessBuilder command = new ProcessBuilder(PROGRAMS + "/kraft-format", "format", "--config", writeConfig());
            command.command().addAll(options);
            Process formatter = command.redirectErrorStream(true).start();
            String output = new String(formatter.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            if (!awaitEnd(formatter) || formatter.exitValue() != 0) {
                throw new IllegalStateException("node " + id + " was not formatted: " + lastLine(output));
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    synchronized void start() {
        if (isRunning()) {
            return;
        }
        try {
            ProcessBuilder command = new ProcessBuilder(PROGRAMS + "/kraft-server", writeConfig());
            passLoginFiles(command.environment());
            process = command.redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.appendTo(logFile.toFile())).start();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Tests name these files in properties of their JVM. Without the test's krb5.conf, a node would ask DNS for a KDC. */
    private static void passLoginFiles(Map<String, String> environment) {
        environment.put("KAFKA_OPTS", List.of(JAAS_FILE, KRB5_FILE).stream().filter(key -> System.getProperty(key) != null)
            .map(key -> "-D" + key + "=" + System.getProperty(key)).collect(Collectors.joining(" ")));
        environment.compute("KRB5_CONFIG", (key, inherited) -> System.getProperty(KRB5_FILE));
    }

    /** Stops the process as an operator would, and waits for its end. One that has died stays a failure of the test. */
    synchronized void stop() {
        if (!isRunning()) {
            return;
        }
        Process stopping = process;
        process = null;
        stopping.destroy();
        if (!awaitEnd(stopping)) {
            System.out.println("node " + id + " did not stop within " + STOP_SECONDS + " s, and is killed");
            awaitEnd(stopping.destroyForcibly());
        }
    }

    void kill() {
        if (isRunning()) {
            awaitEnd(process.destroyForcibly());
        }
    }

    /** A future with a timeout would start a thread, and a test fails if it ends with more threads than it began with. */
    private static boolean awaitEnd(Process ending) {
        try {
            return ending.waitFor(STOP_SECONDS, TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    boolean isRunning() {
        Process current = process;
        return current != null && current.isAlive();
    }

    /** The status and the last words of a process that ended although nobody stopped it. */
    Optional<String> death() {
        return Optional.ofNullable(process).filter(current -> !current.isAlive())
            .map(dead -> "node " + id + " ended with status " + dead.exitValue() + ": " + lastLine(log()));
    }

    String log() {
        try {
            return Files.exists(logFile) ? new String(Files.readAllBytes(logFile), StandardCharsets.UTF_8) : "";
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static String lastLine(String text) {
        return text.strip().substring(text.strip().lastIndexOf('\n') + 1);
    }
}
