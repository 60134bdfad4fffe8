// The age of the last scheduled backup. Pure.

import { duration, number } from "./format.js";
import { nodeName } from "./names.js";
import { findHelm } from "./platform.js";

/**
 * Returns a few words for the header, and their tooltip, which is empty if the nodes schedule no backups. Any node that
 * has been the leader may have the newest backup.
 * @param {ClusterNode[]} nodes
 * @returns {{text: string, title: string}}
 */
export function describeBackup(nodes) {
    const statuses = nodes.map(({ status }) => status).filter((status) => status?.backup);
    const [newest] = statuses.sort((a, b) => b.backup.time - a.backup.time);
    if (!newest) return { text: findHelm(nodes) ? "not known" : "not set up", title: "" };
    const { index, time } = newest.backup;
    if (time === 0) {
        return { text: "none known", title: "No node that responds has written or found a backup since it started." };
    }
    // The browser's clock may differ from the node's.
    const [amount, unit] = duration(newest.clock.wall_ms / 1000 - time).split(" ");
    const title = `${new Date(1000 * time).toLocaleString()}, up to index ${number(index)}, on node ${nodeName(newest.id)}`;
    return { text: `${amount} ${unit} ago`, title };
}
