// SPDX-License-Identifier: Apache-2.0
// Builds an object of one of Kafka's classes that has only the methods given here. Any other throws NeedsBrokerObjects.
package kraft.suite;

import java.util.HashMap;
import java.util.Map;
import java.util.function.Function;
import java.util.function.Supplier;
import org.mockito.Mockito;
import org.mockito.invocation.InvocationOnMock;

final class StandIn<T> {
    private final Class<T> type;
    private final Map<String, Function<Object[], Object>> methods = new HashMap<>();

    private StandIn(Class<T> type) {
        this.type = type;
    }

    static <T> StandIn<T> of(Class<T> type) {
        return new StandIn<>(type);
    }

    StandIn<T> answer(String method, Function<Object[], Object> fromArguments) {
        methods.put(method, fromArguments);
        return this;
    }

    StandIn<T> get(String method, Supplier<Object> value) {
        return answer(method, ignored -> value.get());
    }

    StandIn<T> run(String method, Runnable action) {
        return answer(method, ignored -> {
            action.run();
            return null;
        });
    }

    T build() {
        return Mockito.mock(type, Mockito.withSettings().stubOnly().defaultAnswer(this::call));
    }

    private Object call(InvocationOnMock call) {
        String method = call.getMethod().getName();
        if (methods.containsKey(method)) {
            return methods.get(method).apply(call.getArguments());
        }
        if (method.equals("toString")) {
            return "stand-in for " + type.getSimpleName();
        }
        throw new NeedsBrokerObjects(type.getSimpleName() + "." + method);
    }
}
