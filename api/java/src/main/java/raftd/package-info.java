/**
 * A client for raftd: keys, watches, locks and elections, and the commands and queries of any state machine.
 *
 * <pre>{@code
 * try (RaftdClient db = RaftdClient.builder().build()) {
 *     db.put("app/color", "blue");
 *     System.out.println(db.get("app/color", String.class).orElseThrow());
 * }
 * }</pre>
 *
 * <p>Calls block, and all exceptions are unchecked. A wrong argument causes an {@link IllegalArgumentException} before
 * anything is sent. Unless it is a value, a {@code null} argument causes a {@link NullPointerException}. Any other
 * failure is a {@link raftd.RaftdException}, whose subclass shows whether the call took effect.
 *
 * <p>An interrupt ends every call, wait and watch with the code {@code canceled}, and leaves the thread's interrupt
 * status set. It does not end a {@code close}, so that an interrupted thread still releases its locks.
 */
package raftd;
