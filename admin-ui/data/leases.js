// The time left of keys. With `etcd` it takes one query for each lease, so only visible leases are fetched.

import { duration } from "../format.js";
import { readPath, send } from "./client.js";

const leasesKept = 1000;
/** @type {Map<string, {endsMs?: number, index?: number, dueMs: number}>} */
const known = new Map(); // By decimal ID.

/**
 * As in etcdctl.
 * @param {string} lease
 */
export const leaseHex = (lease) => BigInt(lease).toString(16).padStart(16, "0");

/** @param {Entry} entry */
export function timeLeft({ endsMs, lease, atMs }) {
    if (atMs !== undefined) return atMs > Date.now() ? duration((atMs - Date.now()) / 1000) : "due";
    const ends = lease ? known.get(lease)?.endsMs : endsMs;
    return ends ? duration((ends - performance.now()) / 1000) : "";
}

/**
 * A short lease is fetched more often, because its holder renews it.
 * @param {string} [lease]
 */
export async function refreshLease(lease) {
    const before = known.get(lease);
    if (!lease || performance.now() < before?.dueMs) return;
    if (known.size > leasesKept) known.clear();
    const found = { ...before, dueMs: performance.now() + 10000 };
    known.set(lease, found);
    const body = JSON.stringify({ timetolive: { ID: lease } });
    const response = await send({ method: "POST", path: readPath("v1/query"), body }).catch(() => null);
    if (!response) return;
    const { index, result } = JSON.parse(response.text);
    const leftMs = 1000 * (Number(result.TTL ?? 0) + 1);
    // The cluster's clock advances only with a log entry.
    if (index !== found.index) Object.assign(found, { index, endsMs: performance.now() + leftMs });
    found.dueMs = performance.now() + Math.min(Math.max(leftMs / 4, 1500), 10000);
}
