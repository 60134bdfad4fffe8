// node store.mjs LIBRARY: the `Machine` of store.py in JavaScript. LIBRARY is the path of machine.js.
const { Machine, Refused } = await import(process.argv[2]);

const store = new Machine("store", { version: "1" });

store.command("put", (state, { key, value, seconds = null }) => {
  state.set(key, value);
  if (seconds !== null) {
    state.expire(key, 1000 * seconds);
  }
  return state.index;
});

store.command("draw", (state, { key }) => {
  state.set(key, [state.random(), state.now]);
  return state.get(key);
});

store.command("count", (state, { key }) => {
  state.set(key, (state.get(key) ?? 0) + 1);
  return state.get(key);
});

store.command("remove", (state, { key }) => state.delete(key));

store.command("reject", (state, { key }) => {
  state.set(key, "rejected");
  throw new Refused("the key is reserved");
});

store.query("dump", (state, { prefix }) => Object.fromEntries(state.entries(prefix)));

store.run();
