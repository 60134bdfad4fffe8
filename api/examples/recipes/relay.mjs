// Relays the live results of the tutorial's bank to browsers (docs/relay.md). Run it with: node relay.mjs
import express from "express";
import { Client } from "raftd-client";

const app = express(), db = new Client(), feeds = new Map();
const replacer = (key, value) => (typeof value === "bigint" ? String(value) : value); // For integers above 2 ** 53.
app.set("json replacer", replacer);
// These keep proxies and middleware from buffering or compressing the events.
const HEADERS = { "Content-Type": "text/event-stream", "Cache-Control": "no-store, no-transform", "X-Accel-Buffering": "no" };

/**
 * @typedef {import("express").Response} Tab
 * @typedef {{ tabs: Map<Tab, () => void>, stop: AbortController, newest?: string, hasEnded?: boolean }} Feed
 */

/**
 * Sends each result to the feed's tabs. A watch throws when its signal aborts, so without the `catch`, the process would
 * exit when the last tab of a query closes.
 * @param {object} query
 * @param {Feed} feed
 */
async function watch(query, feed) {
  try {
    for await (const { result } of db.watchQuery(query, { signal: feed.stop.signal })) {
      feed.newest = `data: ${JSON.stringify(result, replacer)}\n\n`;
      for (const send of feed.tabs.values()) send();
    }
  } catch (error) {
    if (!feed.stop.signal.aborted) console.error("the watch of", query, "has ended:", error.message);
  }
  feed.hasEnded = true;
  for (const tab of feed.tabs.keys()) tab.destroy();
}

/**
 * Adds a tab to the query's feed. An idle tab gets a comment, which keeps proxies from closing its stream, and lets TCP
 * notice a tab that has vanished.
 * @param {object} query
 * @param {Tab} tab
 */
function relay(query, tab) {
  if (tab.destroyed) return; // It was closed during your check of its rights.
  const key = JSON.stringify(query);
  if (!feeds.has(key) || feeds.get(key).hasEnded) {
    feeds.set(key, { tabs: new Map(), stop: new AbortController() });
    watch(query, feeds.get(key));
  }
  const feed = feeds.get(key);
  let sent;
  function send() {
    if (tab.writableNeedDrain) return;
    tab.write(feed.newest === sent ? ":\n\n" : feed.newest);
    sent = feed.newest;
  }
  const timer = setInterval(send, 15_000);
  feed.tabs.set(tab, send);
  tab.on("drain", send).on("close", () => {
    clearInterval(timer);
    feed.tabs.delete(tab);
    if (feed.tabs.size > 0) return;
    if (feeds.get(key) === feed) feeds.delete(key);
    feed.stop.abort();
  });
  tab.writeHead(200, HEADERS);
  send();
}

app.param("account", (request, response, next, account) =>
  /^[a-z0-9]{1,40}$/.test(account) ? next() : response.sendStatus(404));

app.get("/balance/:account", ({ params }, response) => relay({ op: "balance", account: params.account }, response));

app.post("/deposit/:account", ({ params }, response, next) =>
  db.propose({ op: "deposit", to: params.account, amount: 1 }).then(({ result }) => response.json(result)).catch(next));

app.listen(process.env.PORT ?? 3000, "127.0.0.1");
