package raftd;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static raftd.Checks.await;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** A program in another JVM, for the behavior that depends on a whole process. */
final class ChildJvm implements AutoCloseable {
    private final Process process;
    private final BufferedReader output;

    /** Starts the {@code main} of a class. The environment replaces all variables that configure a client. */
    ChildJvm(Class<?> program, Map<String, String> environment, String... jvmOptions) throws IOException {
        List<String> command = new ArrayList<>(List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", System.getProperty("java.class.path")));
        command.addAll(List.of(jvmOptions));
        command.add(program.getName());
        ProcessBuilder builder = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT);
        builder.environment().keySet().removeIf(name -> name.startsWith("RAFTD_"));
        builder.environment().putAll(environment);
        process = builder.start();
        output = process.inputReader(UTF_8);
    }

    /** Runs a program until it exits, and returns the lines of its output. */
    static List<String> run(Class<?> program, Map<String, String> environment, String... jvmOptions)
            throws IOException {
        try (ChildJvm child = new ChildJvm(program, environment, jvmOptions)) {
            await("the program to exit", () -> !child.process.isAlive());
            assertEquals(0, child.process.exitValue());
            return child.output.lines().toList();
        }
    }

    String readLine() {
        return Background.start(output::readLine).get();
    }

    void closeInput() throws IOException {
        process.getOutputStream().close();
    }

    void signal(String name) throws IOException {
        Process kill = new ProcessBuilder("sh", "-c", "kill -" + name + " " + process.pid()).start();
        assertEquals(0, kill.onExit().join().exitValue());
    }

    @Override
    public void close() {
        process.destroyForcibly().onExit().join();
    }
}
