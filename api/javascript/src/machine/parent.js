// Detects whether a node has started this process.
import { fstatSync, readFileSync, statSync } from "node:fs";

/** Returns true also if that is unknown. A node before 0.7.0 sets no variable, and a wrapper may clear it. */
export function isStartedByNode() {
  return fstatSync(0).isFIFO() && ("RAFTD_RESPONSE_PIPE" in process.env || mayInputComeFromNode());
}

/** Examines the ancestors up to the first that has another standard input. Those before it are wrappers. */
function mayInputComeFromNode() {
  const input = fstatSync(0);
  try {
    for (let pid = process.ppid; pid !== 0; ) {
      const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
      if (stat.startsWith(`${pid} (raftd`)) return true;
      const { dev, ino } = statSync(`/proc/${pid}/fd/0`);
      if (dev !== input.dev || ino !== input.ino) return false;
      pid = Number(stat.slice(stat.lastIndexOf(")")).split(" ")[2]);
    }
  } catch (/** @type {any} */ error) {
    return error.code === "EACCES" || error.code === "EPERM"; // Such as behind sudo.
  }
  return true; // The input comes from outside this container.
}
