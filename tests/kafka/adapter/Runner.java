// SPDX-License-Identifier: Apache-2.0
// Lists or runs Kafka's tests for run.py.
//
//   Runner list [CLASS]...   prints CLASS#METHOD for each test of these classes, or of all
//   Runner run               reads batches from standard input, each a line of JSON that maps the tests of one class to whether
//                            they go on after a failed assertion
//
// The tests print to standard output too, so the lines for run.py carry a mark: RESULT and a JSON object for each test, and DONE
// after each batch.
package kraft.suite;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import kraft.suite.TestMethods.TestMethod;
import org.junit.platform.engine.DiscoverySelector;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

public final class Runner implements TestExecutionListener {
    static final PrintStream OUTPUT = System.out; // tests replace System.out to read what a tool prints
    private static final ObjectMapper JSON = new ObjectMapper();

    private final Map<String, Boolean> batch;
    private long startMs = System.currentTimeMillis();

    private Runner(Map<String, Boolean> batch) {
        this.batch = batch;
    }

    public static void main(String[] args) throws Exception {
        TestMethods methods = new TestMethods();
        if (args[0].equals("list")) {
            for (String name : args.length > 1 ? List.of(args).subList(1, args.length) : methods.classNames()) {
                methods.of(name).forEach(test -> OUTPUT.println(test.name()));
            }
            return;
        }
        Patches.install();
        BufferedReader batches = new BufferedReader(new InputStreamReader(System.in));
        System.setIn(InputStream.nullInputStream());
        for (String line = batches.readLine(); line != null; line = batches.readLine()) {
            new Runner(JSON.readValue(line, new TypeReference<Map<String, Boolean>>() { })).run(methods);
            OUTPUT.println("\n@@DONE " + JSON.writeValueAsString(Map.of("reusable", !hasClientThreads())));
        }
        System.exit(0);
    }

    /** A failed test may leave its clients open. The harness would then fail every later class, so those need a new JVM. */
    private static boolean hasClientThreads() {
        return Thread.getAllStackTraces().keySet().stream()
            .anyMatch(thread -> thread.getName().matches("(kafka-(admin|producer|coordinator)|consumer_background).*|.*StreamThread.*"));
    }

    private void run(TestMethods methods) throws IOException {
        List<DiscoverySelector> selectors = new ArrayList<>();
        for (TestMethod test : methods.of(batch.keySet().iterator().next().split("#")[0])) {
            if (batch.containsKey(test.name())) {
                // Most tests ask for several kinds of cluster or several parameters, and run with the first only.
                DiscoverySelector method = DiscoverySelectors.selectMethod(test.type(), test.method());
                selectors.add(test.hasAnnotation(Set.of("Test")) ? method : DiscoverySelectors.selectIteration(method, 0));
            }
        }
        LauncherFactory.create().execute(LauncherDiscoveryRequestBuilder.request().selectors(selectors)
            .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
            .configurationParameter("junit.jupiter.execution.timeout.default", "400 s")
            .build(), this);
    }

    /** Empty for a class, and for the run as a whole. */
    private static Optional<String> nameOf(TestIdentifier test) {
        return test.getSource().filter(MethodSource.class::isInstance).map(MethodSource.class::cast)
            .map(source -> source.getJavaClass().getSimpleName() + "#" + source.getMethodName());
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        startMs = System.currentTimeMillis();
        Failures.goOn = nameOf(test).map(batch::get).orElse(false);
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        nameOf(test).map(Set::of).orElse(batch.keySet()).forEach(name -> report(name, "skipped", List.of(reason)));
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        Failures.goOn = false;
        Optional<String> name = nameOf(test);
        // The harness looks for leftover threads after each class. They belong to a test that has already failed.
        result.getThrowable().filter(thrown -> name.isPresent() || !String.valueOf(thrown.getMessage()).contains("@AfterAll"))
            .ifPresent(Failures::add);
        List<String> failures = Failures.take();
        if (!failures.isEmpty()) {
            String outcome = result.getStatus() == TestExecutionResult.Status.ABORTED ? "skipped" : "failed";
            name.map(Set::of).orElse(batch.keySet()).forEach(affected -> report(affected, outcome, failures));
        } else if (test.isTest()) {
            report(name.orElseThrow(), "passed", failures);
        }
    }

    private void report(String test, String outcome, List<String> messages) {
        double seconds = (System.currentTimeMillis() - startMs) / 1000.0;
        try {
            OUTPUT.println("\n@@RESULT "
                + JSON.writeValueAsString(Map.of("test", test, "outcome", outcome, "messages", messages, "seconds", seconds)));
        } catch (JsonProcessingException e) {
            throw new IllegalStateException(e);
        }
    }
}
