package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertThrowsExactly;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static raftd.Checks.assertContains;
import static raftd.Checks.assertRejected;
import static raftd.Checks.assertUnknown;
import static raftd.Checks.await;
import static raftd.Option.timeout;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.Socket;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;

/** Connections with TLS, and the certificates that a client accepts. */
@ResourceLock("the cluster with TLS") // The tests take turns, so that one such cluster serves all.
final class TlsTest extends ClientTestCase {
    /** Writes a key with the defaults. */
    static final class Defaults {
        private Defaults() {}

        public static void main(String[] args) {
            try (RaftdClient client = RaftdClient.builder().build()) {
                System.out.println(client.add("n", 1));
            } catch (IllegalArgumentException | RaftdException e) {
                System.out.println(e);
            }
        }
    }

    /** For each connection through a relay that has ended, whether the client has reset it. */
    private final Queue<Boolean> resets = new ConcurrentLinkedQueue<>();

    @Override
    Map<String, Object> rigOptions() {
        return Map.of("count", 1, "tls", true, "extra", List.of("--prefer-http2"));
    }

    private String url() {
        return rig.urls().get(0);
    }

    /** Returns a builder without the rig's authority, whose calls would outlast a test if they kept trying. */
    private static RaftdClient.Builder patientBuilder(String... urls) {
        return RaftdClient.builder().urls(urls).timeout(Duration.ofMinutes(10));
    }

    private KeyStore trustingStore() throws GeneralSecurityException, IOException {
        KeyStore roots = KeyStore.getInstance("PKCS12");
        roots.load(null, null);
        try (InputStream pem = Files.newInputStream(rig.authority())) {
            roots.setCertificateEntry("rig", CertificateFactory.getInstance("X.509").generateCertificate(pem));
        }
        return roots;
    }

    private Path writeTrustStore(Path folder) throws GeneralSecurityException, IOException {
        Path file = folder.resolve("trust.p12");
        try (OutputStream out = Files.newOutputStream(file)) {
            trustingStore().store(out, "secret".toCharArray());
        }
        return file;
    }

    /** Returns the result or the error of a write in a JVM with these properties of {@code javax.net.ssl}. */
    private String addWithProperties(String... properties) throws IOException {
        String[] options = Stream.of(properties).map(property -> "-Djavax.net.ssl." + property).toArray(String[]::new);
        return String.join("\n", ChildJvm.run(Defaults.class, Map.of("RAFTD_URLS", url()), options));
    }

    private static SSLContext newContext(KeyStore roots) throws GeneralSecurityException {
        TrustManagerFactory trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        trust.init(roots);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        return context;
    }

    /** Returns a URL at another address of loopback, from which the bytes go to the node unchanged. */
    private String startRelay(String address) throws IOException {
        return closeAfterTest(new MockNode(address, client -> {
            try (Socket node = new Socket("127.0.0.1", URI.create(url()).getPort())) {
                Background.start(() -> node.getInputStream().transferTo(client.getOutputStream()));
                resets.add(MockNode.endsWithReset(client, node.getOutputStream()));
            }
        })).url("https");
    }

    @Test
    void callsAndStreamsWorkWithANodeThatPrefersHttp2() {
        String value = "x".repeat(100_000); // Several records of TLS.
        direct.put("k", value);
        assertEquals("k=\"" + value + "\"", format(direct.mirror("").list()));
        assertRejected("too_large", () -> direct.put("k", "x".repeat(2 << 20)));
    }

    @Test
    void certificateMayNameTheHost() {
        assertEquals(1, connect(url().replace("127.0.0.1", "localhost")).add("n", 1));
    }

    @Test
    void contextOfTheCallerIsUsed() throws GeneralSecurityException, IOException {
        assertEquals(1, connect(patientBuilder(url()).sslContext(newContext(trustingStore()))).add("n", 1));
    }

    @Test
    void authorityComesFromTheEnvironment() throws IOException {
        Map<String, String> environment = Map.of("RAFTD_URLS", url(), "RAFTD_TLS_CA", rig.authority().toString());
        assertEquals(List.of("1"), ChildJvm.run(Defaults.class, environment));
    }

    @Test
    void fileMayHoldSeveralCertificates(@TempDir Path folder) throws IOException {
        String authority = Files.readString(rig.authority());
        String other = Files.readString(rig.authority().resolveSibling("node1.pem"));
        Path bundle = Files.writeString(folder.resolve("bundle.pem"), other + authority + other);
        assertEquals(1, connect(patientBuilder(url()).trust(bundle)).add("n", 1));
    }

    @Test
    void fileWithoutACertificateIsRejectedByName(@TempDir Path folder) throws IOException {
        for (Path file : List.of(folder.resolve("missing.pem"), Files.writeString(folder.resolve("empty.pem"), ""),
                Files.writeString(folder.resolve("text.pem"), "text"))) {
            Exception e = assertThrows(IllegalArgumentException.class, () -> patientBuilder(url()).trust(file).build());
            assertContains(file.toString(), e.getMessage());
        }
    }

    @Test
    void unusableStoreOfTheJvmIsRejectedByName(@TempDir Path folder) throws GeneralSecurityException, IOException {
        Path file = writeTrustStore(folder);
        String store = "trustStore=" + file;
        String error = "IllegalArgumentException: cannot load javax.net.ssl.";
        assertEquals("1", addWithProperties(store, "trustStorePassword=secret"));
        String withoutPassword = addWithProperties(store);
        assertContains(error + store, withoutPassword);
        assertContains("trustStorePassword", withoutPassword);
        assertContains(error + store, addWithProperties(store, "trustStorePassword=wrong"));
        assertContains(error + store + ".missing", addWithProperties(store + ".missing"));
        assertContains(error + "keyStore=" + file, addWithProperties("keyStore=" + file, "keyStorePassword=wrong"));
    }

    @Test
    void storeWithoutItsPasswordIsNoOriginBesideTheVariable(@TempDir Path folder)
            throws GeneralSecurityException, IOException {
        String store = "javax.net.ssl.trustStore=" + writeTrustStore(folder);
        Map<String, String> environment =
                Map.of("RAFTD_URLS", startRelay("127.0.0.2"), "RAFTD_TLS_CA", rig.authority().toString());
        assertContains(" alone, since " + store + " is empty, or lacks its password",
                String.join("\n", ChildJvm.run(Defaults.class, environment, "-D" + store)));
    }

    @Test
    void unusableContextFailsAtOnce(@TempDir Path folder) throws GeneralSecurityException, IOException {
        KeyStore withoutPassword = KeyStore.getInstance(writeTrustStore(folder).toFile(), (char[]) null);
        SSLContext context = newContext(withoutPassword);
        RaftdClient client = connect(patientBuilder(url(), rig.deadUrl()).sslContext(context));
        assertContains("cannot load the option sslContext: the truststore is empty, or lacks its password",
                assertRejected("bad_certificate", () -> client.put("k", 1)).getMessage());

        SSLContext outdated = SSLContext.getInstance("TLSv1");
        outdated.init(null, null, null);
        assertRejected("bad_certificate", () -> connect(patientBuilder(url()).sslContext(outdated)).put("k", 1));

        MockNode silent = closeAfterTest(new MockNode(MockNode::readRequest));
        RaftdClient afterAttempt = connect(patientBuilder(silent.url(), url()).sslContext(context));
        assertThrows(UnknownOutcomeException.class, () -> afterAttempt.put("k", 1));
    }

    @Test
    void timeoutNamesABadCertificateRatherThanADeadNode() {
        NodeUrl url = NodeUrl.parse(url());
        Retry retry = new Retry(new Nodes(List.of(url)), new Scope(), Deadline.after(Duration.ofMinutes(10)), null);
        retry.backOff(Failure.ofCertificate(url, "expired", null));
        retry.backOff(Failure.ofConnection(url, "refused", null, false));
        assertEquals("bad_certificate", retry.explainEnd().code());
    }

    @Test
    void unknownAuthorityFailsAtOnce() {
        RaftdClient client = connect(patientBuilder(url(), url()));
        assertContains("JVM's truststore", assertRejected("bad_certificate", () -> client.put("k", 1)).getMessage());
        assertRejected("bad_certificate", () -> client.mirror("k"));
        assertRejected("bad_certificate", () -> client.watch("k").iterator().hasNext());
        assertRejected("bad_certificate", () -> client.lock("k"));
        assertNull(stored("k"));
    }

    /** By default, an {@code SSLSocket} accepts a certificate for any name. */
    @Test
    void certificateOfAnotherHostFailsAtOnce() throws GeneralSecurityException, IOException {
        String unnamed = startRelay("127.0.0.2");
        for (RaftdClient.Builder builder : List.of(
                patientBuilder(unnamed).trust(rig.authority()),
                patientBuilder(unnamed).sslContext(newContext(trustingStore())))) {
            assertRejected("bad_certificate", () -> connect(builder).put("k", 1));
        }
        assertEquals(1, connect(unnamed, url()).add("n", 1), "one bad certificate does not end a call");
    }

    @Test
    void timeoutEndsAHandshake() throws IOException {
        RaftdClient client = connect(closeAfterTest(new MockNode(MockNode::endsWithReset)).url("https"));
        assertThrowsExactly(UnavailableException.class, () -> client.put("k", 1, timeout(ONE_ATTEMPT)));
    }

    @Test
    void urlWithoutTlsGetsAHint() {
        RaftdClient client = connect(url().replace("https", "http"));
        Exception e = assertThrows(RaftdException.class, () -> client.entry("k", timeout(ONE_ATTEMPT)));
        assertContains("https://", e.getMessage());
    }

    /** The test of an idle connection must neither mistake a record of TLS for its end, nor damage the session. */
    @Test
    void connectionIsKeptUntilTheNodeClosesIt() throws IOException {
        RaftdClient client = connect(startRelay("127.0.0.1"));
        await("calls to share a connection", () -> {
            resets.clear();
            for (int i = 0; i < 10; i++) {
                client.add("n", 1);
            }
            return resets.isEmpty();
        });

        direct.put("k", 1);
        rig.stop(0);
        assertThrowsExactly(UnavailableException.class, () -> direct.put("k", 2, timeout(BRIEF)));
    }

    @Test
    void abandonedWriteResetsItsConnection() throws IOException {
        RaftdClient client = connect(startRelay("127.0.0.1"));
        client.put("k", 1);
        rig.freeze(0);
        resets.clear();
        assertUnknown("unreachable", () -> client.put("k", 2, timeout(ONE_ATTEMPT)));
        await("the end of the connection", () -> !resets.isEmpty());
        assertTrue(resets.peek());
    }
}
