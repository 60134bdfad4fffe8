import java.io.InputStream;
import java.net.URI;
import java.net.URL;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Scanner;
import java.util.concurrent.Callable;
import raftd.RaftdClient;

/** LargeReads URL KEY: for each line "client" or "plain" of its input, prints the median seconds of such a read. */
final class LargeReads {
    private static final int READS = 9;

    private LargeReads() {}

    public static void main(String[] args) throws Exception {
        String key = args[1];
        URL url = URI.create(args[0] + "/v1/kv/" + key).toURL();
        try (RaftdClient db = RaftdClient.builder().urls(args[0]).build(); Scanner lines = new Scanner(System.in)) {
            Callable<Object> client = () -> db.get(key, Object.class).orElseThrow();
            while (lines.hasNextLine()) {
                System.out.println(time(lines.nextLine().equals("client") ? client : () -> readPlainly(url)));
            }
        }
    }

    private static String readPlainly(URL url) throws Exception {
        try (InputStream body = url.openStream()) {
            return new String(body.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    private static double time(Callable<Object> read) throws Exception {
        double[] seconds = new double[READS];
        for (int i = 0; i < READS; i++) {
            long begun = System.nanoTime();
            read.call();
            seconds[i] = (System.nanoTime() - begun) / 1e9;
        }
        Arrays.sort(seconds);
        return seconds[READS / 2];
    }
}
