package raftd;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;

/** The defaults of a client, some of which come from the environment. */
final class Settings {
    static final Duration DEFAULT_TIMEOUT = Duration.ofSeconds(30);

    private static final String DEFAULT_URLS = "http://127.0.0.1:8001 http://127.0.0.1:8002 http://127.0.0.1:8003";

    private final Map<String, String> environment;

    Settings(Map<String, String> environment) {
        this.environment = environment;
    }

    /** Returns the URLs in a list that commas or white space separate, or the default if that is null. */
    List<NodeUrl> resolveUrls(String list) {
        String text = list != null ? list : readVariable("RAFTD_URLS", DEFAULT_URLS);
        // These parts may hold a secret, so they must not reach the errors that quote a URL.
        Arguments.check(text.chars().noneMatch(c -> "@?#".indexOf(c) >= 0),
                "a URL must have no user, query or fragment");
        List<NodeUrl> urls =
                Arrays.stream(text.split("[,\\s]+")).filter(url -> !url.isEmpty()).map(NodeUrl::parse).toList();
        Arguments.check(!urls.isEmpty(), (list != null ? "the list of URLs" : "RAFTD_URLS") + " names no node");
        return urls;
    }

    /** Returns the token, or the default if that is empty. Returns null if there is none. */
    String resolveToken(String token) {
        String text = token.isEmpty() ? readVariable("RAFTD_TOKEN", null) : token;
        return text == null ? null : Arguments.checkHeader("the token", text.strip()); // A file ends with a newline.
    }

    /** Returns the authorities of a client that sets none, or null if no URL needs any. */
    TrustedAuthorities resolveTls(List<NodeUrl> urls) {
        if (urls.stream().noneMatch(NodeUrl::usesTls)) {
            return null;
        }
        String file = readVariable("RAFTD_TLS_CA", null);
        return file == null ? TrustedAuthorities.ofJvm() : TrustedAuthorities.ofVariable(Path.of(file));
    }

    private String readVariable(String name, String fallback) {
        String value = environment.get(name);
        return value == null || value.isEmpty() ? fallback : value;
    }
}
