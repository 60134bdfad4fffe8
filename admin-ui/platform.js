// What has started the nodes. The commands for each platform come from the node (steps.js). Pure.

/**
 * Returns "" if no tool manages the members.
 * @param {ClusterNode[]} nodes
 * @returns {"helm" | "compose" | "bundle" | ""}
 */
export function findPlatform(nodes) {
    const statuses = nodes.map(({ status }) => status);
    if (findHelm(nodes)) return "helm";
    if (statuses.some((status) => status?.compose)) return "compose";
    return statuses.some((status) => status?.bundle) ? "bundle" : "";
}

/**
 * Only a node with etcd's options reports open_urls.
 * @param {ClusterNode[]} nodes
 */
export const hasEtcdOptions = (nodes) => nodes.some((node) => node.status?.open_urls);

/**
 * Returns undefined unless the chart has started the cluster.
 * @param {ClusterNode[]} nodes
 */
export const findHelm = (nodes) => nodes.find(({ status }) => status?.helm)?.status.helm;

/**
 * @param {Helm} helm
 * @param {number} id
 */
export const namePod = (helm, id) => `${helm.stateful_set}-${id - 1}`;
