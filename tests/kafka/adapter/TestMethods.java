// SPDX-License-Identifier: Apache-2.0
// Finds the methods in Kafka's test jars that need a cluster. The others would say nothing about Kraft.
package kraft.suite;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import kafka.server.QuorumTestHarness;

final class TestMethods {
    /** A method as one class has it, inherited or its own. */
    record TestMethod(Class<?> type, Method method) {
        String name() {
            return type.getSimpleName() + "#" + method.getName();
        }

        boolean hasAnnotation(Set<String> names) {
            return Arrays.stream(method.getAnnotations()).anyMatch(mark -> names.contains(mark.annotationType().getSimpleName()));
        }
    }

    /** These methods reach beyond loopback. They are never listed or run, whichever class has or inherits them. */
    private static final Set<String> BEYOND_LOOPBACK = Set.of(
        "testAdminClientHandlingBadIPWithoutTimeout",                           // connects to an address of a private network
        "testCreateClusterWithAdvertisedHostAndPortDifferentFromSocketServer"); // advertises host names, which are then looked up
    private static final Set<String> GETS_CLUSTER = Set.of("ClusterTest", "ClusterTests", "ClusterTemplate");
    private static final Set<String> PLAIN_TEST = Set.of("Test", "ParameterizedTest");

    private final Map<String, List<String>> classes = new TreeMap<>(); // by their short names, which two packages can share

    TestMethods() throws IOException {
        for (String path : System.getProperty("java.class.path").split(File.pathSeparator)) {
            if (path.endsWith("-test.jar")) {
                try (JarFile jar = new JarFile(path)) {
                    jar.stream().map(JarEntry::getName).filter(file -> file.endsWith("Test.class") && !file.contains("$"))
                        .forEach(file -> addClass(file.replace(".class", "").replace('/', '.')));
                }
            }
        }
    }

    private void addClass(String name) {
        classes.computeIfAbsent(name.substring(name.lastIndexOf('.') + 1), shortName -> new ArrayList<>()).add(name);
    }

    Set<String> classNames() {
        return classes.keySet();
    }

    List<TestMethod> of(String shortName) throws IOException {
        List<TestMethod> found = new ArrayList<>();
        for (String name : classes.getOrDefault(shortName, List.of())) {
            try {
                found.addAll(of(Class.forName(name, false, getClass().getClassLoader())));
            } catch (ClassNotFoundException | NoClassDefFoundError lacking) {
                System.err.println(name + " needs a jar that pom.xml lacks: " + lacking.getMessage());
            }
        }
        return found;
    }

    private static List<TestMethod> of(Class<?> type) throws IOException {
        if (Modifier.isAbstract(type.getModifiers())) {
            return List.of();
        }
        boolean startsClusters = startsClusters(type);
        Map<String, TestMethod> found = new TreeMap<>();
        for (Class<?> owner = type; owner != null; owner = owner.getSuperclass()) {
            for (Method method : owner.getDeclaredMethods()) {
                TestMethod test = new TestMethod(type, method);
                boolean needsCluster = test.hasAnnotation(GETS_CLUSTER) || startsClusters && test.hasAnnotation(PLAIN_TEST);
                if (needsCluster && !method.isSynthetic() && !BEYOND_LOOPBACK.contains(method.getName())) {
                    found.putIfAbsent(method.getName(), test);
                }
            }
        }
        return List.copyOf(found.values());
    }

    /** Whether the class extends the harness, or its code names the test kit or one of Connect's embedded clusters. */
    private static boolean startsClusters(Class<?> type) throws IOException {
        try (InputStream file = type.getResourceAsStream(type.getSimpleName() + ".class")) {
            String code = new String(file.readAllBytes(), StandardCharsets.ISO_8859_1);
            return QuorumTestHarness.class.isAssignableFrom(type)
                || code.contains("common/test/KafkaClusterTestKit") || code.contains("util/clusters/Embedded");
        }
    }
}
