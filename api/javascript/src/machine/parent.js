// Detects whether a node has started this process.
import { existsSync, fstatSync, readFileSync, statSync } from "node:fs";

/** @typedef {{ pid: number, name: string }} Ancestor */

/** Returns true also if that is unknown. A wrapper may have cleared the node's variable. */
export function isStartedByNode() {
  if (!fstatSync(0).isFIFO()) return false;
  if ("RAFTD_RESPONSE_PIPE" in process.env) return true;
  const ancestors = listAncestors();
  return ancestors.some(({ name }) => name.startsWith("raftd")) || isInputForeign(ancestors);
}

/** Returns the visible ones, from the parent on. */
function listAncestors() {
  /** @type {Ancestor[]} */
  const ancestors = [];
  try {
    for (let pid = process.ppid; pid !== 0; ) {
      const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
      const end = stat.lastIndexOf(")");
      ancestors.push({ pid, name: stat.slice(stat.indexOf("(") + 1, end) });
      pid = Number(stat.slice(end).split(" ")[2]);
    }
  } catch {
    // The others are hidden, or the system has no /proc.
  }
  return ancestors;
}

/**
 * Returns true if the standard input comes from another host, container or user.
 * @param {Ancestor[]} ancestors
 */
function isInputForeign(ancestors) {
  const input = fstatSync(0);
  try {
    for (const { pid, name } of ancestors) {
      const { dev, ino } = statSync(`/proc/${pid}/fd/0`);
      if (dev !== input.dev || ino !== input.ino) return name.startsWith("sshd");
    }
  } catch (/** @type {any} */ error) {
    return error.code === "EACCES" || error.code === "EPERM";
  }
  return existsSync("/proc/self"); // Nodes run only on Linux.
}
