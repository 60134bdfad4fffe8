// Groups the doctor's findings by their cause. Pure.

import { nameNodes } from "./format.js";

const severities = ["problem", "warning", "hint"];
// The findings that report the same shortage as a limit.
const limitOfCode = { state_full: "state_bytes", state_nearly_full: "state_bytes", disk_full: "disk_space" };
const absences = ["member_silent", "lost_disk", "refused"];

export const nameFinding = ({ code, node }) => (node ? `${code}/${node}` : code);

// The finding has no field for the limit's name.
const readLimit = ({ code, problem }) => (code === "limit_hit" ? /the limit (\w+)/.exec(problem)?.[1] : limitOfCode[code]);

function nameCause(finding, clients, hasLeader) {
    const limit = readLimit(finding);
    const isRejecting = clients?.limits?.includes(limit) || (clients?.cause?.status === 507 && finding.code in limitOfCode);
    const name = isRejecting ? "clients_failing" : (limit ?? finding.code);
    const isOutage = absences.includes(name) || (name === "clients_failing" && [429, 503, 504].includes(clients.cause.status));
    return isOutage && !hasLeader ? "no_leader" : name;
}

function makeTitle([first, ...rest]) {
    const listNodes = (codes) => [...new Set(rest.filter(({ code, node }) => codes.includes(code) && node && node !== first.node).map(({ node }) => node))];
    const ids = listNodes(first.code === "no_leader" ? absences : [first.code]);
    if (ids.length === 0) return first.problem;
    return `${first.problem} (${first.code === "no_leader" ? "missing:" : "also"} ${nameNodes(ids, "node")})`;
}

// Returns [{name, severity, title, findings}], the worst first. clients: the result of judgeClients, which is newer than the findings.
export function groupFindings(all, clients) {
    const hasLeader = !all.some(({ code }) => code === "no_leader");
    const rank = ({ severity }) => severities.indexOf(severity);
    const groups = new Map();
    for (const finding of all.toSorted((a, b) => rank(a) - rank(b))) {
        if (finding.code === "clients_failing" && !clients?.amount) continue;
        const name = nameCause(finding, clients, hasLeader);
        const group = groups.get(name) ?? groups.set(name, { name, severity: finding.severity, findings: [] }).get(name);
        const key = `${nameFinding(finding)} ${readLimit(finding)}`;
        const twins = group.findings.filter((one) => one.name.startsWith(key)).length;
        const problem = finding.problem.replace(/, for \d+ s$/, ""); // The verdict has the current duration.
        group.findings[finding.code === name && !finding.node ? "unshift" : "push"]({ ...finding, problem, name: key + twins });
    }
    return [...groups.values()].map((group) => ({ ...group, title: makeTitle(group.findings) }));
}
