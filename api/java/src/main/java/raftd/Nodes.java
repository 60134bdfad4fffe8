package raftd;

import java.util.List;
import java.util.concurrent.atomic.AtomicReference;

/** The nodes of a client. Calls stay with one of them until it fails. */
final class Nodes {
    private final List<Node> all;
    private final AtomicReference<Node> current;

    Nodes(List<NodeUrl> urls) {
        all = urls.stream().map(url -> new Node(url, Node.IDLE_TIMEOUT)).toList();
        current = new AtomicReference<>(all.get(0));
    }

    List<Node> all() {
        return all;
    }

    /** Returns the node at which calls start. */
    Node current() {
        return current.get();
    }

    /** Returns the node after a failed one. Later calls start there, unless another call has moved on already. */
    Node leave(Node failed) {
        Node next = all.get((all.indexOf(failed) + 1) % all.size());
        current.compareAndSet(failed, next);
        return next;
    }
}
