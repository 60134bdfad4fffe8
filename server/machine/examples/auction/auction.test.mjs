// Tests the service without a node: node --test
import assert from "node:assert/strict";
import { test } from "node:test";
import { auctions, MIN_MS_AFTER_BID, SHOWN_AUCTIONS, SHOWN_BIDS } from "./auction.mjs";

function openAuction() {
  const box = auctions.sandbox();
  const id = box.propose({ op: "open", title: "Lamp", seconds: 60 });
  return {
    box,
    id,
    bid: (/** @type {unknown} */ bidder, /** @type {unknown} */ amount) => box.propose({ op: "bid", id, bidder, amount }),
    show: () => box.query({ op: "show" })[0],
  };
}

test("an auction closes by itself, and charges only the winner, once", () => {
  const { box, bid, show } = openAuction();
  bid("Ann", 5);
  bid("Bob", 7);
  box.advance(59_999);
  assert.equal(show().isClosed, false);
  box.advance(1);
  assert.equal(show().isClosed, true);
  assert.throws(() => bid("Ann", 9), /closed/);
  box.advance(3_600_000);
  assert.deepEqual(["Ann", "Bob"].map((bidder) => box.query({ op: "owed", bidder })), [0, 7]);
});

test("an auction without bids closes, too", () => {
  const { box, show } = openAuction();
  box.advance(60_000);
  assert.deepEqual([show().isClosed, show().highest], [true, null]);
});

test("a late bid postpones the close", () => {
  const { box, bid, show } = openAuction();
  box.advance(59_000);
  bid("Ann", 5);
  box.advance(MIN_MS_AFTER_BID - 1);
  assert.equal(show().isClosed, false);
  box.advance(1);
  assert.equal(show().isClosed, true);
});

test("a client cannot close an auction", () => {
  const { box, id } = openAuction();
  assert.throws(() => box.propose({ op: "close", id }), /unknown command/);
});

test("the newest bids and auctions come first", () => {
  const { box, bid, show } = openAuction();
  for (let amount = 1; amount <= 12; amount++) bid("Ann", amount);
  assert.deepEqual(show().bids, Array.from({ length: SHOWN_BIDS }, (_, age) => ({ bidder: "Ann", amount: 12 - age })));
  for (let number = 1; number <= SHOWN_AUCTIONS; number++) box.propose({ op: "open", title: `Lot ${number}` });
  assert.deepEqual([show().title, show().bids], [`Lot ${SHOWN_AUCTIONS}`, []]);
  assert.equal(box.query({ op: "show" }).length, SHOWN_AUCTIONS);
});

test("bad input is refused", () => {
  const { box, id, bid, show } = openAuction();
  bid("Ann", 5);
  assert.throws(() => bid("Bob", 5), /more than 5/);
  for (const amount of ["6", 6.5, -1, 1e10]) assert.throws(() => bid("Bob", amount), /amount/);
  for (const bidder of [" ", 1, "x".repeat(81)]) assert.throws(() => bid(bidder, 6), /name/);
  assert.throws(() => box.propose({ op: "bid", id: id + 1, bidder: "Bob", amount: 6 }), /no such auction/);
  assert.throws(() => box.propose({ op: "open", title: "Vase", seconds: 0 }), /seconds/);
  assert.deepEqual(show().bids, [{ bidder: "Ann", amount: 5 }]);
});
