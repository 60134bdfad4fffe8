// A bank in Express, as a CommonJS program: node bank.js PORT. Each account also counts its transfers.
const express = require("express");
const { Client } = require("raftd-client");

const app = express();
const db = new Client({ timeoutMs: 120_000 });
const INSUFFICIENT_FUNDS = new Error("insufficient funds");

app.post("/transfer/:source/:target/:amount", async ({ params }, response, next) => {
  const amount = Number(params.amount);
  const book = ({ balance, transfers }, change) => ({ balance: balance + change, transfers: transfers + 1 });
  try {
    await db.update([`accounts/${params.source}`, `accounts/${params.target}`], ([source, target]) => {
      if (source.balance < amount) throw INSUFFICIENT_FUNDS;
      return [book(source, -amount), book(target, amount)];
    });
    response.sendStatus(200);
  } catch (error) {
    if (error === INSUFFICIENT_FUNDS) response.sendStatus(409);
    else next(error);
  }
});

const server = app.listen(Number(process.argv[2]), "127.0.0.1", () => db.register("servers/express", true));
process.on("SIGTERM", () => server.close(() => db.close()));
