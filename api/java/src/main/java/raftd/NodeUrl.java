package raftd;

import java.net.URI;
import java.net.URISyntaxException;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The URL of a node or a load balancer.
 *
 * @param authority the host and port as the URL has them, for the header {@code Host}
 * @param host a name or an address, without brackets
 * @param path the encoded prefix of all paths, without a slash at its end
 */
record NodeUrl(boolean usesTls, String authority, String host, int port, String path) {
    /** {@link URI#getHost} rejects a name with an underscore, which containers often have. */
    private static final Pattern AUTHORITY =
            Pattern.compile("(?:(?<name>[\\w.-]+)|\\[(?<ipv6>.+)])(?::(?<port>[0-9]{1,5})?)?");

    private static final int MAX_PORT = 65535;

    /** Parses a URL that has no user, query or fragment. */
    static NodeUrl parse(String text) {
        URI uri = parseUri(text);
        boolean usesTls = "https".equalsIgnoreCase(uri.getScheme());
        Matcher authority = AUTHORITY.matcher(Objects.toString(uri.getRawAuthority(), ""));
        if (!(usesTls || "http".equalsIgnoreCase(uri.getScheme())) || !authority.matches()) {
            throw malformed(text);
        }
        int port = Integer.parseInt(Objects.toString(authority.group("port"), usesTls ? "443" : "80"));
        if (port > MAX_PORT) {
            throw malformed(text);
        }
        String host = Objects.toString(authority.group("name"), authority.group("ipv6"));
        return new NodeUrl(usesTls, authority.group(), host, port, uri.getRawPath().replaceFirst("/+$", ""));
    }

    private static URI parseUri(String text) {
        try {
            return new URI(new URI(text).toASCIIString());
        } catch (URISyntaxException e) {
            throw malformed(text);
        }
    }

    private static IllegalArgumentException malformed(String text) {
        return new IllegalArgumentException(
                "the URL \"" + text + "\" must be http:// or https://, a host, and optionally a port and a path");
    }

    @Override
    public String toString() {
        return (usesTls ? "https://" : "http://") + authority + path;
    }
}
