package raftd;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static raftd.Checks.await;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * A cluster of real nodes, each behind a proxy that records requests and injects faults. The program
 * {@code tests/clients/rig.py} runs it, and documents its calls. Any thread may use it.
 */
final class Rig implements AutoCloseable {
    static final String ADMIN_TOKEN = "admin-token-of-the-rig";

    private static final ObjectMapper JSON = new ObjectMapper();

    /** A request that a proxy has received. The names of its headers are in lower case. */
    record Received(String method, String path, Map<String, String> parameters, Map<String, String> headers,
            String body, double time, int port, int node) {
        String header(String name) {
            return headers.getOrDefault(name, "");
        }
    }

    private record Addresses(List<String> urls, List<String> proxied, String ca) {}

    private final Process process;
    private final Writer input;
    private final BufferedReader output;
    private final Addresses addresses;

    /** Starts a cluster with the options of {@code rig.py}. */
    Rig(Map<String, Object> options) throws IOException {
        process = new ProcessBuilder("python3", "-B", "tests/clients/rig.py", JSON.writeValueAsString(options))
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        input = process.outputWriter(UTF_8);
        output = process.inputReader(UTF_8);
        String line = output.readLine();
        assertNotNull(line, "the cluster has not started; run make, or set RAFTD");
        addresses = JSON.readValue(line, Addresses.class);
    }

    /** Returns the URLs that lead to the nodes. */
    List<String> urls() {
        return addresses.urls();
    }

    /** Returns the URLs that lead to the nodes, beginning with that of one node. */
    List<String> urlsFrom(int node) {
        List<String> urls = new ArrayList<>(urls());
        Collections.rotate(urls, -node);
        return urls;
    }

    /** Returns the URLs that lead to the proxies. They do not work with TLS. */
    List<String> proxied() {
        return addresses.proxied();
    }

    /** Returns the file of the certificate authority, or null without TLS. */
    Path authority() {
        return addresses.ca() == null ? null : Path.of(addresses.ca());
    }

    String deadUrl() {
        return call("dead_url").asText();
    }

    int leader() {
        return call("leader").asInt();
    }

    void kill(int node) {
        call("kill", Map.of("node", node));
    }

    void stop(int node) {
        call("stop", Map.of("node", node));
    }

    void freeze(int node) {
        call("freeze", Map.of("node", node));
    }

    void heal() {
        call("heal");
    }

    void replaceCluster() {
        call("replace_cluster");
    }

    void inject(Fault fault) {
        call("fault", fault.members());
    }

    void clearFaults() {
        call("clear");
    }

    void disconnect() {
        call("disconnect");
    }

    int connections() {
        return call("connections").asInt();
    }

    /** Returns the client's port of each open connection to a proxy. */
    List<Integer> clientPorts() {
        return List.of(JSON.convertValue(call("client_ports"), Integer[].class));
    }

    /** Returns the requests whose path or body contains a text, oldest first. */
    List<Received> requests(String match) {
        return List.of(JSON.convertValue(call("requests", Map.of("match", match)), Received[].class));
    }

    /** Returns one idempotency key for each matching write, however often that was sent. */
    Set<String> idempotencyKeys(String match) {
        return requests(match).stream().map(request -> request.header("idempotency-key")).collect(Collectors.toSet());
    }

    void awaitRequests(String match, int count) {
        await(count + " requests with " + match, () -> requests(match).size() >= count);
    }

    void forgetRequests() {
        call("forget_requests");
    }

    /** Sends the first matching write again, as if the network had delayed it. Returns the code of its error. */
    String replay(String match) {
        return call("replay", Map.of("match", match)).path("code").asText();
    }

    void printLogs() {
        call("print_logs");
    }

    @Override
    public void close() throws IOException {
        input.close();
        process.onExit().join();
    }

    private JsonNode call(String name) {
        return call(name, Map.of());
    }

    private synchronized JsonNode call(String name, Map<String, Object> arguments) {
        Map<String, Object> request = new HashMap<>(arguments);
        request.put("call", name);
        try {
            input.write(JSON.writeValueAsString(request) + "\n");
            input.flush();
            String line = output.readLine();
            assertNotNull(line, "the rig has ended");
            JsonNode response = JSON.readTree(line);
            assertFalse(response.has("error"), () -> name + ": " + line);
            return response.get("result");
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
