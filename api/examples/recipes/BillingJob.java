// A scheduled job under Spring, for several machines (docs/java.md). The one that holds the lock counts its invoices, and
// follows the configuration in the key config/billing. It needs spring-context and jackson-databind.
//
// `mirror` waits for its keys, so without Option.stale() the application does not start during an outage. If `run` throws
// later, as in an outage, Spring logs the exception and keeps the schedule. After its token was rejected, restart the
// application, because its mirror has ended.
import com.fasterxml.jackson.databind.ObjectMapper;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.scheduling.annotation.*;
import raftd.*;

@EnableScheduling
public class BillingJob implements AutoCloseable {
    record Settings(int batch) {}
    private final ObjectMapper json = new ObjectMapper();
    private final RaftdClient db = RaftdClient.builder()
        .codec(Codec.of(json::writeValueAsString, (text, type) -> json.readValue(text, json.constructType(type))))
        .build();
    private final Mirror config = db.mirror("config/");
    private final Election election = db.elect("locks/billing");

    @Scheduled(fixedDelay = 1000)
    void run() {
        election.fence().ifPresent(fence -> {
            int batch = config.get("config/billing", Settings.class).orElse(new Settings(1)).batch();
            System.out.println("batch " + batch + ", total " + db.add("invoices", batch) + ", fence " + fence);
        });
    }

    @Override public void close() { db.close(); } // Spring calls this when it stops.

    public static void main(String[] args) {
        new AnnotationConfigApplicationContext(BillingJob.class).registerShutdownHook();
    }
}
