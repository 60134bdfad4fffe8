// Finds the operations of a service that fail, and adds them to the verdict. Pure.

import { duration, listWords } from "./format.js";

/** @typedef {{names: string[], agoMs: number}} FailingOperations `agoMs` is the age of their last error. */
/** @typedef {{tone: string, state: string, headline: string, sentence: string, notes: string[], mark?: string}} Banner */

// The doctor reports an incident for as long.
const recentMs = 5 * 60 * 1000;
const namesShown = 3;

/** @param {Api.Incidents | undefined} incidents */
export const isRecent = (incidents) => incidents?.ago_ms < recentMs;

/**
 * A client's wrong argument is no failure of the service.
 * @param {Api.Operation} operation
 */
export const isFailing = ({ errors }) => isRecent(errors) && !errors.invalid;

/**
 * Returns null if no operation fails.
 * @param {ClusterNode[]} nodes
 * @returns {?FailingOperations}
 */
export function findFailingOperations(nodes) {
    const failing = nodes.flatMap(({ status }) => status?.operations ?? []).filter(isFailing);
    if (failing.length === 0) return null;
    const names = [...new Set(failing.map(({ op }) => op))].sort();
    return { names, agoMs: Math.min(...failing.map(({ errors }) => errors.ago_ms)) };
}

/** @param {string[]} names */
function describeFailure(names) {
    const shown = names.slice(0, namesShown).map((name) => `“${name}”`);
    if (names.length > namesShown) shown.push(`${names.length - namesShown} more`);
    return names.length === 1 ? `operation ${shown[0]} has failed` : `operations ${listWords(shown)} have failed`;
}

/**
 * Names the failing operations in the headline, or below it if the banner already has a warning or a problem.
 * @param {Banner} banner
 * @param {?FailingOperations} operations
 * @returns {Banner}
 */
export function addFailingOperations(banner, operations) {
    if (!operations) return banner;
    const failure = describeFailure(operations.names);
    const lastError = `The last error was ${duration(operations.agoMs / 1000)} ago.`;
    const hasAlarm = !["fine", "checking"].includes(banner.state);
    if (hasAlarm) return { ...banner, notes: [`The ${failure}. ${lastError}`, ...banner.notes] };
    const headline = `The nodes are up, but the ${failure}`;
    return { ...banner, tone: "warn", mark: "!", state: "operation-fails", headline, sentence: lastError };
}
