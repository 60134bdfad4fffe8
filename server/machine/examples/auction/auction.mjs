// Auctions that close by themselves. The state has these keys:
//
//     auction/ID      an auction, with its highest bid
//     bid/ID/INDEX    one of its bids
//     close/ID        the timer that closes it
//     owed/NAME       the sum of a bidder's winning bids
import { Refused, Service } from "raftd-client/machine";

/** @typedef {{ bidder: string, amount: number }} Bid */
/** @typedef {{ id: number, title: string, closesAt: number, isClosed: boolean, highest: Bid | null }} Auction */

export const MIN_MS_AFTER_BID = 10_000;
export const SHOWN_AUCTIONS = 20;
export const SHOWN_BIDS = 5;

export const auctions = new Service("auction");

auctions.command("open", (state, { title, seconds = 60 }) => {
  checkText("title", title);
  checkInteger("number of seconds", seconds, 86_400);
  const id = state.index;
  const closesAt = state.now + seconds * 1000;
  state.set(`auction/${pad(id)}`, { id, title, closesAt, isClosed: false, highest: null });
  state.schedule(`close/${pad(id)}`, { op: "close", id }, { at: closesAt });
  return id;
});

auctions.command("bid", (state, { id, bidder, amount }) => {
  checkText("name", bidder);
  checkInteger("amount", amount, 1_000_000_000);
  const auction = getAuction(state, id);
  if (auction.isClosed) throw new Refused("the auction is closed");
  if (auction.highest && amount <= auction.highest.amount) throw new Refused(`bid more than ${auction.highest.amount}`);
  auction.highest = { bidder, amount }; // A command may change a value in place.
  state.set(`bid/${pad(id)}/${pad(state.index)}`, { bidder, amount });

  // A late bid leaves the others time to respond. Scheduling a key again replaces its timer.
  auction.closesAt = Math.max(auction.closesAt, state.now + MIN_MS_AFTER_BID);
  state.schedule(`close/${pad(id)}`, { op: "close", id }, { at: auction.closesAt });
});

// Only a timer can run this. It takes effect exactly once, even if the leader dies, so the winner is never charged twice.
auctions.privateCommand("close", (state, { id }) => {
  const auction = getAuction(state, id);
  auction.isClosed = true;
  if (!auction.highest) return;
  const key = `owed/${auction.highest.bidder}`;
  state.set(key, (state.get(key) ?? 0) + auction.highest.amount);
});

// The page watches this query. A loop costs only what it visits, so old auctions and bids do not slow it down.
auctions.query("show", (state) =>
  take(SHOWN_AUCTIONS, state.values("auction/", { reverse: true })).map((auction) => ({
    ...auction,
    bids: take(SHOWN_BIDS, state.values(`bid/${pad(auction.id)}/`, { reverse: true })),
  })));

auctions.query("owed", (state, { bidder }) => state.get(`owed/${bidder}`) ?? 0);

/** @param {import("raftd-client/machine").State} state @param {number} id @returns {Auction} */
function getAuction(state, id) {
  const auction = Number.isInteger(id) && state.get(`auction/${pad(id)}`);
  if (!auction) throw new Refused("there is no such auction");
  return auction;
}

// Keys sort as text, so their numbers need a fixed width.
/** @param {number} number */
function pad(number) {
  return String(number).padStart(16, "0");
}

/** @template T @param {number} count @param {Iterable<T>} values */
function take(count, values) {
  const first = [];
  for (const value of values) if (first.push(value) === count) break;
  return first;
}

/** @param {string} name @param {unknown} value */
function checkText(name, value) {
  if (typeof value !== "string" || !value.trim() || value.length > 80) throw new Refused(`the ${name} must have 1 to 80 characters`);
}

/** @param {string} name @param {number} value @param {number} max */
function checkInteger(name, value, max) {
  if (!Number.isInteger(value) || value < 1 || value > max) throw new Refused(`the ${name} must be an integer from 1 to ${max}`);
}

auctions.run();
