// SPDX-License-Identifier: Apache-2.0
// Runs Kafka's tools one after another in one JVM, so that the clients are compiled before they are measured.
// Each line of input is a class of org.apache.kafka.tools and its arguments. "END" follows each tool's output.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;

public class WarmTools {
    public static void main(String[] unused) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split("\t");
            Object arguments = Arrays.copyOfRange(words, 1, words.length);
            var tool = Class.forName("org.apache.kafka.tools." + words[0]);
            // This one's main method ends the process.
            var method = tool.getDeclaredMethod(words[0].equals("EndToEndLatency") ? "execute" : "main", String[].class);
            method.setAccessible(true);
            method.invoke(null, arguments);
            System.out.println("END");
        }
    }
}
