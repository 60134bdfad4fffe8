import java.util.Optional;
import raftd.RaftdClient;

/** The program for ../../election.py. It leads until it is killed, so it closes neither lock nor registration. */
final class Candidate {
    private Candidate() {}

    public static void main(String[] args) throws InterruptedException {
        try (RaftdClient db = RaftdClient.builder().build()) {
            if (args.length > 0) {
                db.register("web/addresses/" + db.lock("web/leader").fence(), args[0]);
                Thread.currentThread().join();
            } else {
                findLeader(db).ifPresent(System.out::print);
            }
        }
    }

    private static Optional<String> findLeader(RaftdClient db) {
        return db.entry("web/leader").flatMap(lock -> db.get("web/addresses/" + lock.modified(), String.class));
    }
}
