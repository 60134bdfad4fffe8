// Finds the periods in which too few voters were running, from the downtimes that each node keeps across restarts. Pure.

import { needed } from "./majority.js";

// downtimes maps a node's ID to its [{from, to}]. Returns [{from, to, ids}], oldest first; `ids` are the voters that were down in it.
export function findOutages(downtimes, voters) {
    const changes = voters.flatMap((id) => (downtimes.get(id) ?? []).flatMap(({ from, to }) => [{ atMs: from, id, step: 1 }, { atMs: to, id, step: -1 }]));
    const outages = [];
    let down = 0;
    let begunMs = null;
    for (const { atMs, step } of changes.sort((a, b) => a.atMs - b.atMs)) {
        down += step;
        if (voters.length - down < needed(voters)) begunMs ??= atMs;
        else if (begunMs !== null) {
            const from = begunMs;
            outages.push({ from, to: atMs, ids: voters.filter((id) => downtimes.get(id)?.some((one) => one.from < atMs && one.to > from)) });
            begunMs = null;
        }
    }
    return outages;
}
