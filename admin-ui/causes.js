// Groups the doctor's findings by their cause. Pure.

import { nameNodes } from "./format.js";

const severities = ["problem", "warning", "hint"];
// The findings that explain a status that clients get. Of the limits, the doctor warns only of those that are
// overloading a node.
/** @type {Record<number, string[]>} */
const explanations = { 429: ["limit_hit"], 507: ["state_full", "state_nearly_full", "disk_full", "disk_unwritable"] };
const absences = ["member_silent", "lost_disk", "refused"];

/** @param {Finding} finding */
export const nameFinding = ({ code, node }) => (node ? `${code}/${node}` : code);

/**
 * @param {Finding} finding
 * @param {number | undefined} status
 * @param {boolean} hasLeader
 */
function nameCause({ code, severity, command }, status, hasLeader) {
    const name = severity !== "hint" && explanations[status]?.includes(code) ? "clients_failing" : code;
    // Without a leader, the waiting requests fill the queues.
    const isOverloaded = name === "limit_hit" && severity !== "hint";
    const isUnavailable = name === "clients_failing" && [429, 503, 504].includes(status);
    const isOutage = absences.includes(name) || isOverloaded || isUnavailable;
    if (isOutage && !hasLeader) return "no_leader";
    return name === "limit_hit" ? command : name; // All limits have one code, but each has its own cure.
}

/**
 * Returns the other nodes with the same finding, or the absent nodes of a cluster without a leader.
 * @param {Finding[]} findings
 */
function listOtherNodes([first, ...rest]) {
    const codes = first.code === "no_leader" ? absences : [first.code];
    const others = rest.filter(({ code, node }) => codes.includes(code) && node && node !== first.node);
    return [...new Set(others.map(({ node }) => node))];
}

/**
 * If the verdict states the problem, the title is the remedy. Returns "" for other problems, and if the remedy is a
 * command to copy.
 * @param {Finding[]} findings
 */
function findRemedy(findings) {
    const [{ code, node, evident, steps: [step] }] = findings;
    if (!evident) return "";
    if (code === "member_silent") return `start ${nameNodes([node, ...listOtherNodes(findings)], "node")} if stopped`;
    return step.runnable ? "" : [step.words, step.command].filter(Boolean).join(": ");
}

/** @param {Finding[]} findings */
function describeProblem(findings) {
    const [{ code, problem }] = findings;
    const ids = listOtherNodes(findings);
    const relation = code === "no_leader" ? "missing:" : "also";
    return ids.length === 0 ? problem : `${problem} (${relation} ${nameNodes(ids, "node")})`;
}

/**
 * Returns the causes, the worst first. clients: the result of judgeClients, which is newer than the findings.
 * @param {Finding[]} all
 * @param {?ClientVerdict} clients
 * @returns {Cause[]}
 */
export function groupFindings(all, clients) {
    const hasLeader = !all.some(({ code }) => code === "no_leader");
    /** @param {Finding} finding */
    const rank = ({ severity }) => severities.indexOf(severity);
    /** @type {Map<string, Cause>} */
    const groups = new Map();
    for (const finding of all.toSorted((a, b) => rank(a) - rank(b))) {
        if (finding.code === "clients_failing" && !clients?.amount) continue;
        const id = nameCause(finding, clients?.cause?.status, hasLeader);
        const group = groups.get(id) ?? groups.set(id, { id, severity: finding.severity, findings: [] }).get(id);
        const twins = group.findings.filter((one) => nameFinding(one) === nameFinding(finding)).length;
        const problem = finding.summary ?? finding.problem; // The summary omits the duration, which the verdict has.
        const shown = { ...finding, problem, id: `${nameFinding(finding)} ${twins}` };
        const isRootCause = finding.code === id && !finding.node;
        if (isRootCause) group.findings.unshift(shown);
        else group.findings.push(shown);
    }
    return [...groups.values()].map((group) => {
        const remedy = findRemedy(group.findings);
        return { ...group, title: remedy || describeProblem(group.findings), isRemedy: remedy !== "" };
    });
}
