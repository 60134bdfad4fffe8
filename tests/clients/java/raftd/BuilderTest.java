package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertThrowsExactly;
import static raftd.Checks.assertRejected;
import static raftd.Option.timeout;

import java.io.IOException;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.Test;

/** The settings of a client, and their defaults from the environment. */
final class BuilderTest extends ClientTestCase {
    /** Writes one key with the defaults, and one with a token of its own. */
    static final class Defaults {
        private Defaults() {}

        public static void main(String[] args) {
            try (RaftdClient plain = RaftdClient.builder().build();
                    RaftdClient configured = RaftdClient.builder().token("own").build()) {
                plain.put("plain", 1);
                configured.put("configured", 1);
            }
        }
    }

    @Test
    void defaultsComeFromTheEnvironment() throws IOException {
        ChildJvm.run(Defaults.class, Map.of(
                "RAFTD_URLS", rig.deadUrl() + "," + rig.deadUrl() + " " + rig.proxied().get(0) + "/",
                "RAFTD_TOKEN", "from-a-file\n",
                "RAFTD_TLS_CA", "missing.pem")); // Without TLS, a client needs no authority.
        assertEquals("Bearer from-a-file", rig.requests("plain").get(0).header("authorization"));
        assertEquals("Bearer own", rig.requests("configured").get(0).header("authorization"));
    }

    /** A developer's own cluster may listen at these ports, so no client may try them here. */
    @Test
    void withoutAnEnvironmentTheDefaultsAreThoseOfTheLocalCluster() {
        Settings settings = new Settings(Map.of("RAFTD_URLS", ""));
        assertEquals(List.of("http://127.0.0.1:8001", "http://127.0.0.1:8002", "http://127.0.0.1:8003"),
                settings.resolveUrls(null).stream().map(NodeUrl::toString).toList());
        assertEquals(Duration.ofSeconds(30), Settings.DEFAULT_TIMEOUT);
    }

    @Test
    void buildSendsNothing() throws IOException {
        MockNode node = closeAfterTest(new MockNode(socket -> {
            MockNode.readRequest(socket);
            MockNode.send(socket, MockNode.response(200, "{\"index\":1,\"result\":1}"));
        }));
        connect(node.url());
        connect(node.url()).query(1); // The node accepts in order, so it has seen any earlier connection.
        assertEquals(1, node.connections());
    }

    @Test
    void urlsAreSplitAtCommas() {
        connect(rig.deadUrl(), rig.deadUrl() + "," + rig.urls().get(0)).put("k", 1);
        assertEquals("1", stored("k"));
    }

    @Test
    void urlMayHaveAPathForAProxy() {
        RaftdClient client = connect(rig.proxied().get(0) + "/a%2Fb/");
        assertRejected("not_found", () -> client.entry("k"));
        assertEquals("/a%2Fb/v1/query", rig.requests("").get(0).path().split("\\?")[0]);
    }

    @Test
    void invalidUrlIsRejected() {
        String url = rig.deadUrl();
        for (String invalid : List.of("", ",", url.replace("http://", ""), url.replace("http", "ftp"), "http://",
                url + "x", url + "000", url + "?a", url + "#a", url.replace("//", "//user@"))) {
            assertThrows(IllegalArgumentException.class, () -> RaftdClient.builder().urls(invalid).build(), invalid);
        }
    }

    @Test
    void tokenMustFitIntoAHeader() {
        for (String token : List.of(" ", "a\r\nb: c", "é")) {
            assertThrows(IllegalArgumentException.class, () -> builder(rig.urls()).token(token).build(), token);
        }
    }

    @Test
    void contextForTlsMustBeInitialized() throws NoSuchAlgorithmException {
        SSLContext context = SSLContext.getInstance("TLS");
        assertThrows(IllegalArgumentException.class, () -> builder(rig.urls()).sslContext(context));
    }

    @Test
    void laterChangesOfABuilderLeaveItsClientsAlone() {
        RaftdClient.Builder builder = builder(rig.proxied()).token("first");
        RaftdClient client = connect(builder);
        builder.token("second").urls(rig.deadUrl());
        client.put("k", 1);
        assertEquals("Bearer first", rig.requests("").get(0).header("authorization"));
    }

    @Test
    void timeoutOfACallReplacesThatOfTheClient() {
        RaftdClient hasty = connect(builder(rig.proxied()).timeout(Duration.ofMillis(1)));
        rig.inject(Fault.reject(503, "no_leader").times(3)); // The pauses after these exceed a millisecond.
        hasty.put("k", 1, timeout(Checks.WAIT_LIMIT));
        rig.inject(Fault.reject(503, "no_leader").times(3));
        assertThrowsExactly(UnavailableException.class, () -> hasty.entry("k"));
    }
}
