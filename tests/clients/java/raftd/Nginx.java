package raftd;

import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static raftd.Checks.await;

import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** An nginx in front of three nodes, with the configuration of the manual. */
final class Nginx implements AutoCloseable {
    private static final Path PROGRAM = Path.of("/usr/sbin/nginx");
    private static final Pattern EXAMPLE = Pattern.compile("## nginx\n.*?```nginx\n(.*?)```", Pattern.DOTALL);
    private static final String FRAME = """
            daemon off; master_process off; pid %1$s/nginx.pid; error_log %1$s/error.log; events {}
            http {
                access_log off; client_body_temp_path %1$s/t; proxy_temp_path %1$s/t; fastcgi_temp_path %1$s/t;
                uwsgi_temp_path %1$s/t; scgi_temp_path %1$s/t;
                %2$s
            }
            """;

    private final URI url;
    private final Process process;

    /** Starts nginx with its files in a folder. It accepts connections after {@link #awaitUrl}. */
    Nginx(Rig rig, Path folder) throws IOException {
        assumeTrue(Files.isExecutable(PROGRAM), "needs nginx");
        url = URI.create(rig.deadUrl());
        Matcher example = EXAMPLE.matcher(Files.readString(Path.of("docs/proxies.md")));
        assertTrue(example.find());
        String servers = example.group(1).replace("listen 80;", "listen " + url.getAuthority() + ";");
        for (int i = 0; i < 3; i++) {
            servers = servers.replace("node" + (i + 1) + ":8001", URI.create(rig.urls().get(i)).getAuthority());
        }
        assertTrue(servers.contains(url.getAuthority()) && !servers.contains(":8001"), servers);
        Path configuration = Files.writeString(folder.resolve("nginx.conf"), FRAME.formatted(folder, servers));
        process = new ProcessBuilder(PROGRAM.toString(), "-e", "stderr", "-c", configuration.toString())
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
    }

    String awaitUrl() {
        await("nginx to listen", () -> {
            assertTrue(process.isAlive(), "nginx has exited");
            try (Socket socket = new Socket(url.getHost(), url.getPort())) {
                return socket.isConnected();
            } catch (IOException e) {
                return false;
            }
        });
        return url.toString();
    }

    @Override
    public void close() {
        process.destroyForcibly().onExit().join();
    }
}
