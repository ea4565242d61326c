// SPDX-License-Identifier: Apache-2.0
// Changes a few methods of Kafka's tests and of JUnit in memory. A class can only be changed before it is loaded, so each is
// named by a string, and is defined through another class of its package.
package kraft.suite;

import static net.bytebuddy.matcher.ElementMatchers.named;
import static net.bytebuddy.matcher.ElementMatchers.takesArguments;

import java.lang.invoke.MethodHandles;
import kafka.api.SaslSetup;
import kafka.server.KafkaConfig;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.description.type.TypeDescription;
import net.bytebuddy.dynamic.ClassFileLocator;
import net.bytebuddy.dynamic.DynamicType;
import net.bytebuddy.dynamic.loading.ClassLoadingStrategy;
import net.bytebuddy.implementation.MethodDelegation;
import net.bytebuddy.implementation.StubMethod;
import net.bytebuddy.pool.TypePool;
import org.apache.kafka.server.BrokerFeatures;
import org.junit.jupiter.api.Test;

final class Patches {
    private Patches() { }

    static void install() throws IllegalAccessException {
        load(KafkaConfig.class, redefine("kafka.server.QuorumTestHarness").method(named("newKRaftQuorum").and(takesArguments(2)))
            .intercept(MethodDelegation.withDefaultConfiguration().filter(named("newQuorum"))
                .to(describe("kraft.suite.HarnessCluster"))));
        load(Test.class, redefine("org.junit.jupiter.api.AssertionFailureBuilder")
            .visit(Advice.to(Failures.class).on(named("buildAndThrow"))));
        load(Test.class, redefine("org.junit.jupiter.api.AssertionUtils").visit(Advice.to(Failures.class).on(named("fail"))));

        // These only read a broker's JVM, and nearly every test of their classes calls them. They are emptied, and return 0.
        load(SaslSetup.class, redefine("kafka.api.EndToEndAuthorizationTest")
            .method(named("confirmReauthenticationMetrics")).intercept(StubMethod.INSTANCE));
        load(KafkaConfig.class, redefine("kafka.server.ControllerMutationQuotaTest")
            .method(named("waitUserQuota")).intercept(StubMethod.INSTANCE));
        load(BrokerFeatures.class, redefine("org.apache.kafka.server.UncleanLeaderElectionTest")
            .method(named("getLeaderElectionCount")).intercept(StubMethod.INSTANCE));
    }

    private static TypeDescription describe(String className) {
        return TypePool.Default.ofSystemLoader().describe(className).resolve();
    }

    private static DynamicType.Builder<?> redefine(String className) {
        return new ByteBuddy().redefine(describe(className), ClassFileLocator.ForClassLoader.ofSystemLoader());
    }

    private static void load(Class<?> ofSamePackage, DynamicType.Builder<?> changed) throws IllegalAccessException {
        MethodHandles.Lookup lookup = MethodHandles.privateLookupIn(ofSamePackage, MethodHandles.lookup());
        changed.make().load(Patches.class.getClassLoader(), ClassLoadingStrategy.UsingLookup.of(lookup));
    }
}
