// Runs the suites side by side, each against a cluster of its own. A suite exports `tests`, and may export `rigOptions`.
import { after, before, describe, it } from "node:test";
import { startChromium } from "./chromium.mjs";
import { startRig } from "./rig.mjs";
import { runTest } from "./support.mjs";

const BOTH = ["node", "chromium"];
// The longest come first.
const SUITES = {
  leaders: ["chromium"], monitor: BOTH, locks: BOTH, streams: BOTH, retries: BOTH, crowds: BOTH, values: BOTH,
  queries: BOTH, hedges: BOTH, window: BOTH, history: BOTH, probes: ["node"], node: ["node"], tls: ["node"], dispatcher: ["node"],
  browser: ["chromium"],
};
const filter = new RegExp(process.argv[2] ?? "");

const plan = [];
for (const [suite, platforms] of Object.entries(SUITES)) {
  for (const platform of platforms) {
    const { tests, rigOptions } = await import(`./suites/${suite}.mjs`);
    const names = Object.keys(tests).filter((name) => filter.test(`${platform} ${suite}: ${name}`));
    if (names.length > 0) plan.push({ platform, suite, names, rigOptions });
  }
}
if (plan.length === 0) throw new Error(`no test matches ${filter}`);

describe("raftd-client", { concurrency: 6 }, () => {
  let chromium;
  after(async () => (await chromium)?.close());

  for (const { platform, suite, names, rigOptions } of plan) {
    describe(`${platform} ${suite}`, { concurrency: 1 }, () => {
      let rig, page;
      let passed = 0;
      before(async () => {
        const browser = platform === "chromium" ? await (chromium ??= startChromium()) : undefined;
        const extra = [...(rigOptions?.extra ?? []), ...(browser ? ["--allow-origin", browser.origin] : [])];
        rig = await startRig({ ...rigOptions, extra });
        page = await browser?.openPage(rig);
      });
      after(() => rig?.close(passed < names.length));
      for (const name of names) {
        it(name, { timeout: 180_000 }, async () => {
          await (page ? page.runTest(suite, name) : runTest(suite, name, rig.addresses, rig.call));
          passed += 1;
        });
      }
    });
  }
});
