package raftd;

import java.util.HashMap;
import java.util.Map;

/** A fault for the proxies of a {@link Rig}, as {@code tests/clients/proxy.py} defines it. It applies once. */
record Fault(Map<String, Object> members) {
    /** Keeps the request in the proxy until the faults are cleared. */
    static Fault holdRequest() {
        return new Fault(Map.of("hold", true));
    }

    /** Keeps the request from the node, and stays silent until the faults are cleared. */
    static Fault dropRequest() {
        return holdRequest().with("forward", false);
    }

    /** Lets the node serve the request, and passes on nothing of the response. */
    static Fault staySilent() {
        return new Fault(Map.of("stall_after", 0));
    }

    /** Lets the node serve the request, and replaces the response. The body is text, or a map for JSON. */
    static Fault replaceResponse(int status, Object body) {
        return new Fault(Map.of("status", status, "body", body));
    }

    /** Responds to the request, which does not reach the node. */
    static Fault respond(int status, Object body) {
        return replaceResponse(status, body).with("forward", false);
    }

    /** Responds with the error of a node that has rejected the request. */
    static Fault reject(int status, String code) {
        return respond(status, Map.of("code", code, "detail", "injected", "outcome", "rejected"));
    }

    /** Returns the text of an event, for the body of a staged stream. */
    static String event(String name, String data) {
        return "event: " + name + "\ndata: " + data + "\n\n";
    }

    /** Limits the fault to requests whose head or body contains a text. */
    Fault matching(String text) {
        return with("match", text);
    }

    Fault times(int count) {
        return with("times", count);
    }

    Fault always() {
        return with("times", null);
    }

    Fault header(String name, String value) {
        return with("headers", Map.of(name, value));
    }

    Fault with(String name, Object value) {
        Map<String, Object> copy = new HashMap<>(members);
        copy.put(name, value);
        return new Fault(copy);
    }
}
