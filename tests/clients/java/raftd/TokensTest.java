package raftd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static raftd.Checks.assertRejected;
import static raftd.Option.timeout;

import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.ResourceLock;

/** Tokens: what they permit, their revocation, and where they must not appear. */
@ResourceLock("the cluster with tokens") // The tests take turns, so that one such cluster serves all.
final class TokensTest extends ClientTestCase {
    @Override
    Map<String, Object> rigOptions() {
        return Map.of("count", 1, "tokens", TOKENS);
    }

    private RaftdClient connectWith(String token) {
        return connect(builder(rig.proxied()).token(token));
    }

    @Test
    void tokenForAPrefixSufficesForEveryCallAndTravelsOnlyInItsHeader() {
        RaftdClient app = connectWith(APP_TOKEN);
        app.lock("app/lock").close();
        app.register("app/registered", 1).close();
        increment(app, "app/n");
        assertEquals("app/n=1", format(app.list("app/")));
        assertEquals("app/n=1", format(app.mirror("app/").list()));
        new WatchReader<>(app.watchQuery(getQuery("app/n"))).expectValue("1");
        assertEquals(List.of(), rig.requests(APP_TOKEN));
    }

    @Test
    void rejectedTokenEndsEachKindOfCallRatherThanHangingIt() {
        Map.of("forbidden", connectWith(APP_TOKEN), "unauthorized", connectWith("wrong")).forEach((code, client) -> {
            assertRejected(code, () -> client.put("k", 1));
            assertRejected(code, () -> client.mirror("k"));
            assertRejected(code, () -> client.register("k", 1));
            assertRejected(code, () -> client.lock("k"));
            assertRejected(code, () -> client.watch("k").iterator().hasNext());
            assertRejected(code, () -> client.watchQuery(getQuery("k")).iterator().hasNext());
        });
    }

    @Test
    void tokenIsInNoMessageAndNoToString() {
        RaftdClient.Builder builder = builder(rig.urls()).token(APP_TOKEN);
        RaftdClient app = connect(builder);
        String url = rig.deadUrl();
        List<Object> objects = List.of(builder, app, app.watch("app/k"), app.mirror("app/"), app.lock("app/lock"),
                app.elect("app/election"), app.register("app/registered", 1),
                assertThrows(RaftdException.class, () -> app.entry("k")),
                assertThrows(RaftdException.class, () -> connectWith(APP_TOKEN + "x").entry("k")),
                assertThrows(RaftdException.class, () -> connect(builder.urls(url)).entry("k", timeout(BRIEF))),
                assertThrows(IllegalArgumentException.class, () -> builder.token(APP_TOKEN + "\nx").build()),
                assertInvalidUrl(url.replace("//", "//user:" + APP_TOKEN + "@")),
                assertInvalidUrl(url.replace("//", "//user:" + APP_TOKEN + ",^@")),
                assertInvalidUrl(url + "?token=" + APP_TOKEN));
        for (Object object : objects) {
            StringWriter text = new StringWriter().append(object.toString());
            if (object instanceof Exception e) {
                e.printStackTrace(new PrintWriter(text)); // Includes the causes.
            }
            assertFalse(text.toString().contains(APP_TOKEN), text::toString);
        }
    }

    private Exception assertInvalidUrl(String url) {
        return assertThrows(IllegalArgumentException.class, () -> builder(List.of(url)).build());
    }
}
