import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Set;
import org.junit.platform.engine.DiscoverySelector;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;
import org.junit.platform.launcher.listeners.TestExecutionSummary;

/**
 * Drives JUnit for the script `compare`. `list JAR` prints CLASS#METHOD of each test in a jar. `run` reads such names, one on each
 * line, and answers each with an outcome, a tab and the reason for a failure. All other output goes to standard error.
 */
public class Runner {
    private static final Launcher JUNIT = LauncherFactory.create();

    public static void main(String[] args) throws IOException {
        PrintStream answers = System.out;
        System.setOut(System.err);
        if (args[0].equals("list")) {
            list(Path.of(args[1]), answers);
        } else {
            BufferedReader names = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
            for (String name = names.readLine(); name != null; name = names.readLine()) {
                System.err.println("=== " + name);
                answers.println(run(name));
            }
        }
        // Some tests leave threads behind.
        System.exit(0);
    }

    private static void list(Path jar, PrintStream answers) {
        TestPlan plan = JUNIT.discover(request(DiscoverySelectors.selectClasspathRoots(Set.of(jar)).get(0)));
        for (TestIdentifier engine : plan.getRoots()) {
            for (TestIdentifier test : plan.getDescendants(engine)) {
                if (test.getSource().orElseThrow() instanceof MethodSource method) {
                    answers.println(method.getClassName() + "#" + method.getMethodName());
                }
            }
        }
    }

    private static String run(String name) {
        SummaryGeneratingListener listener = new SummaryGeneratingListener();
        JUNIT.execute(request(DiscoverySelectors.selectMethod(name)), listener);
        // A test may leave its thread interrupted.
        Thread.interrupted();
        TestExecutionSummary summary = listener.getSummary();
        if (summary.getTotalFailureCount() > 0) {
            Throwable failure = summary.getFailures().get(0).getException();
            failure.printStackTrace();
            return "failed\t" + failure.toString().replaceAll("\\s+", " ");
        }
        if (summary.getTestsSucceededCount() > 0) {
            return "passed\t";
        }
        return summary.getTestsSkippedCount() > 0 ? "disabled\t" : "failed\tJUnit ran nothing";
    }

    private static LauncherDiscoveryRequest request(DiscoverySelector selector) {
        return LauncherDiscoveryRequestBuilder.request().selectors(selector).build();
    }
}
