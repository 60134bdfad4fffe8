package report;

import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;

/** Prints each result as soon as it is known, in the lines that tests/run-test counts. */
public final class Reporter implements TestExecutionListener {
    private final Map<TestIdentifier, Long> startTimes = new ConcurrentHashMap<>();
    private int passed;

    @Override
    public void executionStarted(TestIdentifier test) {
        startTimes.put(test, System.nanoTime());
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        System.out.println("skipped: " + reason);
    }

    @Override
    public synchronized void executionFinished(TestIdentifier test, TestExecutionResult result) {
        long millis = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startTimes.remove(test));
        if (result.getStatus() == TestExecutionResult.Status.FAILED) {
            StringWriter stack = new StringWriter();
            result.getThrowable().ifPresent(cause -> cause.printStackTrace(new PrintWriter(stack)));
            System.out.println("FAIL: " + describe(test) + "\n" + stack);
        } else if (result.getStatus() == TestExecutionResult.Status.ABORTED) {
            String reason = result.getThrowable().map(Throwable::getMessage).orElse("no reason is given");
            executionSkipped(test, reason.replaceFirst("^Assumption failed: ", ""));
        } else if (test.isTest()) {
            passed++;
            System.out.println("ok " + passed + ": " + describe(test) + " (" + millis + " ms)");
        }
    }

    private static String describe(TestIdentifier test) {
        if (test.getSource().orElse(null) instanceof MethodSource method) {
            return method.getClassName().replaceFirst("^raftd\\.", "") + "#" + test.getLegacyReportingName();
        }
        return test.getLegacyReportingName();
    }
}
