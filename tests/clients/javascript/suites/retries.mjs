// Retries that depend on the platform: its fetch, its signals, and the headers that a page may use. ../../networks has the others.
import { LockLost, Rejected, ResultOmitted, Unavailable, UnknownOutcome } from "../support.mjs";
import { check, equal, hold, IN_BROWSER, patientFetch, problem, rejects, waitFor } from "../support.mjs";

const HELD = { match: "POST /", hold: true, forward: false, times: null };

export const tests = {
  async "a retry sends the command as it was, and an omitted result has the index"({ db, rig, requests }) {
    await rig("fault", problem(503, "no_leader", { node: 0 }));
    await rig("fault", problem(200, "", { node: 1, body: { index: 7, result_omitted: true } }));
    const command = { op: "add", key: "n", by: 1 };
    const call = db.propose(command);
    command.by = 100;
    equal((await rejects(call, ResultOmitted)).index, 7);
    equal((await requests()).map(({ body }) => JSON.parse(body).by), [1, 1]);
  },

  async "a redirect is not followed"({ db, rig, requests, proxied }) {
    await rig("fault", problem(307, "", { node: 0, body: "", headers: { Location: `${proxied[1]}/v1/propose` } }));
    await rejects(db.put("k", 1), Rejected, "bad_response");
    equal((await requests()).length, 1);
  },

  async "Retry-After counts once all nodes have failed, and the error of a node wins"({ connect, rig, requests }) {
    await rig("fault", problem(429, "overloaded", { node: 0, headers: { "Retry-After": "3600" } }));
    await rig("fault", problem(200, "", { body: "<html>" }));
    await rejects(connect({ fetch: patientFetch }).get("k", { timeoutMs: 5000 }), Unavailable, "overloaded");
    equal((await requests()).map(({ node }) => node), [0, 1, 2]);
  },

  async "a retry states its age, and stops if it is too late"({ connect, rig, requests }) {
    await rig("fault", problem(504, "leadership_lost", { node: 0, outcome: "unknown" }));
    await rig("fault", problem(504, "retry_too_late", { node: 1, outcome: "unknown" }));
    const { cause } = await rejects(connect({ fetch: patientFetch }).add("n"), UnknownOutcome);
    const hasAges = (await requests()).map(({ headers }) => Number(headers["raft-retry-age"]) > 0);
    equal([cause.code, hasAges], ["retry_too_late", [false, true]]);
  },

  async "a list that is too large for a string is not retried"({ connect }) {
    let attempts = 0;
    const fetch = async () => ({ ok: true, headers: new Headers(), text: async () => (attempts++, "x".repeat(2 ** 32)) });
    const { code } = await rejects(connect({ fetch, timeoutMs: 2000 }).list("").next(), Rejected);
    equal([code, attempts], ["too_large", 1]);
  },

  async "an error that breaks off is no rejection"({ connect, rig }) {
    // The cuts are in the head, at its end, and in the body.
    for (const [i, size] of [30, 100, 132, 134, 150, -1].entries()) {
      await rig("fault", problem(401, "unauthorized", { node: 0, outcome: "unknown", forward: true, cut_after: size }));
      equal(await connect().add("n"), i + 1);
    }
  },

  async "a write that the platform may have resent is not reported as rejected"({ connect, direct, rig }) {
    const db = connect({ fetch: patientFetch });
    await db.add("n"); // A browser resends only on a connection that it has used before.
    await rig("fault", { node: 0, match: "POST /", cut_after: 0 });
    await rig("fault", problem(503, "no_leader", { times: null, headers: { "Retry-After": "3600" } }));
    await rejects(db.add("n", 1, { timeoutMs: 2000 }), UnknownOutcome);
    equal(await direct.get("n"), 2);
  },

  async "a resent write is not reported as rejected if access or space has ended meanwhile"({ connect, direct, rig }) {
    for (const [status, code] of [[401, "unauthorized"], [403, "forbidden"], [507, "storage_full"]]) {
      const db = connect({ fetch: patientFetch });
      await db.add(code);
      await rig("fault", { node: 0, match: "POST /", cut_after: 0 });
      await rig("fault", problem(status, code, { times: null }));
      const { cause } = await rejects(db.add(code), UnknownOutcome);
      equal([cause.code, await direct.get(code)], [code, 2]);
      await rig("clear");
    }
  },

  async "a write that never connected is rejected, if the platform reveals that"({ connect, rig, urls }) {
    await rig("kill", { node: 0 });
    const db = connect({ urls: [urls[0]], timeoutMs: 300, fetch: patientFetch });
    await rejects(db.get("k"), Unavailable, "unreachable");
    await rejects(db.put("k", 1), IN_BROWSER ? UnknownOutcome : Unavailable);
  },

  async "an aborted write is unknown only if it was sent"({ db, rig, requests }) {
    await rig("fault", HELD);
    const controller = new AbortController();
    const { signal } = controller;
    const calls = [rejects(db.put("k", 1, { signal }), UnknownOutcome), rejects(db.get("k", { signal }), EvalError)];
    await waitFor(async () => (await requests()).length >= 2);
    controller.abort(new EvalError());
    await Promise.all(calls);
    await rejects(db.put("late", 1, { signal }), EvalError);
    equal(await requests("late"), []);
  },

  async "another cluster fails the call, loses the locks, and reloads mirrors"({ db, connect, rig }) {
    await db.put("m/old", 1);
    const mirror = await connect().mirror("m/");
    const lock = await hold(db, "lock", { ttlMs: 600_000 });
    const update = db.update("k", async () => {
      await rig("replace_cluster");
      await rejects(db.get("k"), Rejected, "wrong_cluster");
      return "derived from the former cluster";
    });
    await rejects(update, Rejected, "wrong_cluster");
    check(lock.signal.aborted);
    await rejects(lock.release(), LockLost);
    equal(await db.get("k", { consistency: "stale" }), undefined);
    await db.put("m/new", 2);
    await mirror.sync();
    equal([...mirror], [["m/new", 2]]);
  },
};
