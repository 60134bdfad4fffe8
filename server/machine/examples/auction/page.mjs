// The page talks to the nodes directly. If one dies, the client continues on another, and applies no command twice.
import { Client } from "raftd-client";

/** @typedef {import("./auction.mjs").Auction & { bids: import("./auction.mjs").Bid[] }} Auction */

const db = new Client({ urls: await (await fetch("/urls")).text() });
/** @type {Auction[]} */
let auctions = [];

/** @param {string} selector @param {ParentNode} parent @returns {any} */
const find = (selector, parent = document) => parent.querySelector(selector);

// Users' text goes only into `textContent`, so it never becomes HTML.
/** @param {string} tag @param {string | number} text */
const makeText = (tag, text) => Object.assign(document.createElement(tag), { textContent: text });

/** @param {HTMLFormElement} form @param {(fields: FormData) => object} makeCommand */
function proposeOnSubmit(form, makeCommand) {
  form.onsubmit = async (event) => {
    event.preventDefault();
    find("button", form).disabled = true;
    try {
      await db.propose(makeCommand(new FormData(form)));
      form.reset();
      find("output", form).textContent = "";
    } catch (/** @type {any} */ error) {
      find("output", form).textContent = error.detail ?? error.message;
    }
    find("button", form).disabled = false;
  };
}

/** @param {Auction} auction */
function addCard({ id, title }) {
  const card = find("template").content.firstElementChild.cloneNode(true);
  card.id = `auction-${id}`;
  find("h2", card).textContent = title;
  proposeOnSubmit(find("form", card), (fields) => ({ op: "bid", id, bidder: find("#bidder").value, amount: Number(fields.get("amount")) }));
  find("main").prepend(card);
  return card;
}

// Updates the cards in place, so that a bid that is being typed survives.
function showAuctions() {
  for (const auction of [...auctions].reverse()) {
    const card = find(`#auction-${auction.id}`) ?? addCard(auction);
    card.classList.toggle("closed", auction.isClosed);
    find("ol", card).replaceChildren(...auction.bids.map(({ bidder, amount }) => {
      const row = document.createElement("li");
      row.append(makeText("span", bidder), makeText("span", amount));
      return row;
    }));
  }
  while (find("main").children.length > auctions.length) find("main").lastChild.remove();
  showStatuses();
}

function showStatuses() {
  for (const auction of auctions) find(`#auction-${auction.id} .status`).textContent = describeStatus(auction);
}

// The browser's clock only counts down: the service decides when an auction is closed.
/** @param {Auction} auction */
function describeStatus({ isClosed, highest, closesAt }) {
  if (isClosed) return highest ? `Sold to ${highest.bidder} for ${highest.amount}` : "Closed without a bid";
  const seconds = Math.ceil((closesAt - Date.now()) / 1000);
  return seconds > 0 ? `Closes in ${seconds} s` : "Closing …";
}

proposeOnSubmit(find("#open"), (fields) => ({ op: "open", title: fields.get("title"), seconds: Number(fields.get("seconds")) }));
setInterval(showStatuses, 250);
try {
  for await (const { result } of db.watchQuery({ op: "show" })) {
    auctions = result;
    find("#connection").hidden = true;
    showAuctions();
  }
} catch (error) {
  find("#connection").textContent = `${error}. Check that the nodes run with --allow-origin ${location.origin}, and reload.`;
  find("#connection").hidden = false;
}
