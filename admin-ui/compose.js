// The commands that the page offers for a cluster of docker-compose.yml, to be run in the folder of that file. Pure, so
// that the container tests can run them, and compare them with the doctor's (server/common/process_manager.c).

import { shellQuote } from "./format.js";

// Node N is the service nodeN. Compose always starts the first three; resize.sh adds and removes the others.
const fixedNodes = 3;
const allNodes = 5;

export const inFolder = "in the folder of docker-compose.yml";

/** @param {Compose} compose */
const projectOption = ({ project }) => (project ? ` -p ${shellQuote(project)}` : "");

/** @param {Compose} compose */
const dockerCompose = (compose) => `${compose.program ?? "docker compose"}${projectOption(compose)}`;

/**
 * @param {Compose} compose
 * @param {number} size
 */
const resizeCommand = (compose, size) => `server/package/resize.sh ${size}${projectOption(compose)}`;

/**
 * Returns undefined unless docker-compose.yml has started the cluster.
 * @param {ClusterNode[]} nodes
 */
export const findCompose = (nodes) => nodes.find(({ status }) => status?.compose)?.status.compose;

/**
 * Returns true if the compose file has a service for this node.
 * @param {number} id
 */
export const hasService = (id) => id <= allNodes;

/**
 * Returns the command that starts stopped nodes with their data. It leaves a running node alone.
 * @param {Compose} compose
 * @param {number[]} ids
 */
export function startCommand(compose, ids) {
    return `${dockerCompose(compose)} up -d --no-recreate ${ids.map((id) => `node${id}`).join(" ")}`;
}

/**
 * Returns the command that replaces a node, running or not. The old data moves to the volume `backups`.
 * @param {Compose} compose
 * @param {number} id
 */
export const replaceCommand = (compose, id) => `server/package/replace.sh node${id}${projectOption(compose)}`;

/**
 * Returns the nodes to add, and the command that adds them, or "" if there are none. If one of the first three was
 * removed, it comes back first. Otherwise the cluster grows to five, because four voters survive no more failures than
 * three.
 * @param {Compose} compose
 * @param {number[]} members
 */
export function planAddition(compose, members) {
    const ids = [1, 2, 3, 4, 5].filter((id) => !members.includes(id));
    if (ids[0] <= fixedNodes) return { ids: [ids[0]], command: replaceCommand(compose, ids[0]) };
    return { ids, command: ids.length > 0 ? resizeCommand(compose, allNodes) : "" };
}

/**
 * Returns the command to run once a node has been removed from the cluster. `isFinal` is true if the command also
 * deletes its container and volume. Otherwise it only stops the node, because resize.sh removes only the last one.
 * @param {Compose} compose
 * @param {number} id
 * @param {number[]} members
 */
export function planRemoval(compose, id, members) {
    const size = Math.max(fixedNodes, ...members.filter((member) => member !== id && hasService(member)));
    const isFinal = id > size;
    return { isFinal, command: isFinal ? resizeCommand(compose, size) : `${dockerCompose(compose)} stop node${id}` };
}
