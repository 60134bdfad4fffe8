// A suite of its own, because it waits for 20 s.
import { equal, readChanges } from "../support.mjs";

export const rigOptions = { count: 1 };

export const tests = {
  async "a silent stream is replaced, but not an idle or unread one"({ db, direct, connect, rig, urls }) {
    let connections = 0;
    const healthy = connect({ urls, fetch: (url, init) => (connections++, fetch(url, init)) });
    const [idle, unread, silent] = [healthy.watch("other"), healthy.watch("other"), db.watch("k")];
    await Promise.all([readChanges(idle), readChanges(unread)]);
    const [before, idleChanges] = [connections, readChanges(idle)];
    await readChanges(silent);
    await rig("silence");
    await direct.put("k", 1);
    equal(await readChanges(silent), ["put k 1"]);
    await direct.put("other", 2);
    equal([await idleChanges, await readChanges(unread), connections], [["put other 2"], ["put other 2"], before]);
  },
};
