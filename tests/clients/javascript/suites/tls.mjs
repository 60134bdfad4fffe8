// Certificates, and connections with TLS that hang.
import { createSecureContext } from "node:tls";
import { fileURLToPath } from "node:url";
import { runProgram } from "../program.mjs";
import { startRig } from "../rig.mjs";
import { check, equal, Rejected, rejects, repeat, Unavailable, UnknownOutcome, waitFor } from "../support.mjs";

export const rigOptions = { count: 1 };

const IMPORT_BALANCER = `import { Balancer } from "${new URL("../balancer.mjs", import.meta.url)}";`;

/** Calls a function with a node that has TLS. It selects HTTP/2 if the client allows that, as most proxies do. */
async function withTlsNode(use) {
  const rig = await startRig({ count: 1, tls: true, extra: ["--prefer-http2"] });
  const { urls: [url], ca } = rig.addresses;
  const run = (source, file = ca) => runProgram([url], IMPORT_BALANCER + source, { NODE_EXTRA_CA_CERTS: file });
  try {
    await use({ url, ca, run });
  } finally {
    await rig.close();
  }
}

export const tests = {
  "a lock is renewed beside a hung handshake": () => withTlsNode(async (node) => {
    const source = `
      const balancer = await Balancer.start("${node.url}");
      const client = new Client({ urls: balancer.url });
      await client.lock("l", async ({ signal }) => {
        const hanging = balancer.hangNext();
        await waitFor(() => balancer.links.length > 0 || signal.aborted);
        await client.get("l");
        const hung = await hanging;
        console.log(signal.aborted, hung.closed);
        hung.destroy();
      });`;
    equal(await node.run(source), "false false");
  }),

  "a call leaves a dead connection, also through the application's proxy": () => withTlsNode(async (node) => {
    const source = `
      const [balancer, tunnel] = [await Balancer.start("${node.url}"), await Balancer.start("${node.url}", true)];
      async function addTwice(client, proxy) {
        await client.add("n");
        console.log(proxy.links.length > 0);
        proxy.silence();
        console.log(await client.add("n"));
      }
      await addTwice(new Client({ urls: balancer.url, fetch }), balancer);
      (await import("node:http")).setGlobalProxyFromEnv({ https_proxy: tunnel.url });
      await addTwice(db, tunnel);`;
    equal(await node.run(source), "true\n2\ntrue\n4");
  }),

  "a call fails at once if no certificate is valid": ({ connect, rig, urls: plain }) => withTlsNode(async (node) => {
    const db = connect({ urls: [node.url, node.url], timeoutMs: 600_000 });
    const calls = [db.add("n"), db.watch("n").next(), db.mirror("")];
    await repeat(calls.length, (i) => rejects(calls[i], Rejected, "bad_certificate"));
    equal(await connect({ urls: [node.url, ...plain] }).add("n"), 1);
    const urls = [node.url, ...Array(99).fill(await rig("dead_url"))]; // So many that the last attempt is at a dead one.
    await waitFor(async () => (await rejects(connect({ urls, timeoutMs: 1000 }).get("n"), Unavailable)).code === "bad_certificate");
    const withoutTls = connect({ urls: node.url.replace("https", "http"), timeoutMs: 500 });
    await waitFor(async () => (await rejects(withoutTls.get("n"), Unavailable)).detail.includes("must begin with https://"));
  }),

  "an error says where the authorities come from": () => withTlsNode(async (node) => {
    const source = `
      for (const client of [db, new Client({ fetch: (url, init) => fetch(url, init) })]) {
        await client.get("k").catch((error) => console.log(error.detail.split("; the certificate authorities come from ")[1]));
      }`;
    await withTlsNode(async ({ ca }) => equal(await node.run(source, ca), `NODE_EXTRA_CA_CERTS=${ca} and Node's store\nthe option fetch`));
    equal(await node.run(source, ""), "Node's store, since NODE_EXTRA_CA_CERTS is not set\nthe option fetch");
  }),

  "a bad file of authorities is reported only if no other source helps": () => withTlsNode(async ({ url, ca }) => {
    const source = `
      await db.get("k").catch((error) => console.log(error.code, error.detail.split("Node's store, since it ")[1]));
      const { readFileSync } = await import("node:fs");
      (await import("node:tls")).setDefaultCACertificates([readFileSync("${ca}")]);
      await new Client().get("k");`;
    const cases = [["/no/such/file", "ENOENT"], [fileURLToPath(import.meta.url), "the file has no certificate"]];
    for (const [file, reason] of cases) {
      const output = await runProgram([url], source, { NODE_EXTRA_CA_CERTS: file }, /^(Warning: Ignoring extra certs.*\n)?$/);
      check(output.startsWith(`bad_certificate cannot load NODE_EXTRA_CA_CERTS=${file}: ${reason}`), output);
    }
  }),

  async "a fault in the settings of the caller's fetch ends a call, but settles no earlier attempt"({ connect }) {
    let attempts = 0;
    const fetch = async () => {
      if (++attempts === 2) throw new TypeError("fetch failed");
      createSecureContext({ pfx: Buffer.from("damaged") });
    };
    const db = connect({ urls: ["https://127.0.0.1:1", "https://127.0.0.1:2"], fetch });
    const { detail } = await rejects(db.add("n"), Rejected, "bad_certificate");
    check(detail.startsWith("cannot load the TLS settings of the option fetch: "), detail);
    await rejects(db.add("n"), UnknownOutcome);
    equal(attempts, 3);
  },
};
