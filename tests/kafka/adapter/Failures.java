// SPDX-License-Identifier: Apache-2.0
// Collects the failures of the running test, one for each place in its source.
//
// A test ends at its first failed assertion. If that one only compares the wording of a message, all later assertions would
// never be checked. So a test can be made to go on: the failure is then collected here and not thrown.
package kraft.suite;

import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import net.bytebuddy.asm.Advice;

public final class Failures {
    /**
     * Below methods of these names an assertion must throw, because they catch the failure and try again. Scala inlines some
     * of them, so going on can fail a test that would pass. Only the tests that are known to fail go on by default.
     */
    private static final Pattern CATCHERS = Pattern.compile("(retry|waitFor|waitUntil|tryUntil|assertThrows).*");
    private static final Pattern TEST_CLASS = Pattern.compile(".*Test(\\$.*)?");
    private static final int TEXT_MAX = 600; // the test's log has all of it
    private static final Map<String, String> MESSAGES = new LinkedHashMap<>(); // by place
    static volatile boolean goOn;

    private Failures() { }

    /** Patches copies this to the end of the methods with which JUnit's assertions throw. */
    @Advice.OnMethodExit(onThrowable = AssertionError.class)
    static void afterAssertion(@Advice.Thrown(readOnly = false) Throwable failure) {
        if (Failures.goesOnAfter(failure)) {
            failure = null;
        }
    }

    public static boolean goesOnAfter(Throwable failure) {
        List<StackTraceElement> frames = List.of(failure.getStackTrace());
        if (!goOn || frames.stream().anyMatch(frame -> CATCHERS.matcher(frame.getMethodName()).matches()) || endsScalaWait(frames)) {
            return false;
        }
        add(failure);
        return true;
    }

    /** The waits of the Scala tests are inlined loops that only fail() ends. Going on would keep them turning. */
    private static boolean endsScalaWait(List<StackTraceElement> frames) {
        return frames.stream().anyMatch(frame -> frame.getMethodName().equals("fail"))
            && frames.stream().anyMatch(frame -> String.valueOf(frame.getFileName()).endsWith(".scala"));
    }

    /** Thrown from a test's cleanup, this would vanish behind a known failure of the test. So it counts as a place of its own. */
    static synchronized void addDeath(String lastWords) {
        MESSAGES.putIfAbsent("the end of a node", lastWords);
    }

    static synchronized void add(Throwable failure) {
        String place = Arrays.stream(failure.getStackTrace()).filter(frame -> TEST_CLASS.matcher(frame.getClassName()).matches())
            .map(frame -> frame.getFileName() + ":" + frame.getLineNumber()).distinct().collect(Collectors.joining(" < "));
        Throwable cause = failure;
        while (cause.getCause() != null && (cause instanceof ExecutionException || cause.getClass() == RuntimeException.class)) {
            cause = cause.getCause();
        }
        String text = String.valueOf(cause.getMessage()).replaceAll("\\s+", " ");
        String message = place + ": " + cause.getClass().getSimpleName() + ": " + text.substring(0, Math.min(text.length(), TEXT_MAX));
        if (MESSAGES.putIfAbsent(place, message) == null) {
            failure.printStackTrace(Runner.OUTPUT);
        }
    }

    /** Returns the messages of the failures since the last call. */
    static synchronized List<String> take() {
        List<String> messages = List.copyOf(MESSAGES.values());
        MESSAGES.clear();
        return messages;
    }
}
