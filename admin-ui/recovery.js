// Reloads the page if one of its scripts or stylesheets is lost. On Linux, Chromium aborts its open requests whenever a
// container starts, and it never repeats a failed import.
//
// This is a plain script without imports, so that it runs before any other file can fail.

const probePauseMs = 1000;
let isFileLost = false;

// Waits until the node responds, because the browser would otherwise replace the page with its own error.
async function reloadOnceReachable() {
    const response = await fetch(location.href, { cache: "no-store" }).catch(() => null);
    if (response?.ok) location.reload();
    else setTimeout(reloadOnceReachable, probePauseMs);
}

/** @param {Event} event */
function onError({ target }) {
    if (target instanceof Element && target.matches("script, link[rel=stylesheet]")) isFileLost = true;
}

function onLoad() {
    if (!isFileLost) return;
    document.getElementById("load-failure").hidden = false;
    // A file that never loads must not cause endless reloads.
    const [navigation] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType("navigation"));
    if (navigation.type !== "reload") setTimeout(reloadOnceReachable, probePauseMs);
}

addEventListener("error", onError, { capture: true });
addEventListener("load", onLoad);
