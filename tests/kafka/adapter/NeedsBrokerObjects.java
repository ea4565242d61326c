// SPDX-License-Identifier: Apache-2.0
// Ends a test that asks for something that only a broker inside its JVM has. It is an Error, because the tests' loops catch
// exceptions and would try again until their time is over.
package kraft.suite;

public final class NeedsBrokerObjects extends Error {
    public NeedsBrokerObjects(String what) {
        super(what);
    }
}
