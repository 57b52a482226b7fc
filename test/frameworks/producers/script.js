// Uses every call of a producer, in whichever runtime starts it, and prints what came of each.
import { createProducer } from "skein/producer";

const jobs = createProducer({ callTimeout: "20s" });
const id = `${process.argv[2]} ü/?#%`.padEnd(255, "é");
const code = (error) => error.code;
const seen = {};

const square = jobs.job("square", id);
const first = await jobs.enqueue("square", 3, { id, at: new Date(Date.now() + 3_600_000) });
const second = await jobs.enqueue("square", 4, { id, keepFirst: true });
seen.created = [first.created, second.created, first.jobId === second.jobId];
seen.early = await square.result({ timeout: 1 }).catch(code);
await square.change({ at: new Date() });
seen.result = await square.result();
seen.callerId = (await square.view()).callerId === id;
seen.deleted = [await square.delete(), await square.delete()];

await jobs.enqueueMany(["order", "count", "refuse"].map((task) => ({ task, id })));
const counts = await jobs.job("count", id).result();
seen.counts = [counts instanceof Map, counts.get("a") === 1n];
const order = jobs.job("order", id);
seen.sent = [
  await order.send("paid", { cents: 5 }),
  await order.send("paid", { cents: 6 }, { keepFirst: true }),
];
seen.conflicts = [
  await jobs.enqueue("order", 1, { id }).catch(code),
  await order.send("paid").catch(code),
];
seen.paid = await order.result();

const refuse = jobs.job("refuse", id);
seen.failed = await refuse.result().catch((error) => String(error.cause));
const before = await refuse.view();
seen.retried = (await refuse.retry()).retryOf === before.id;

const later = await jobs.enqueue("square", 1, { delay: "1h" });
await jobs.job("square", later.id).cancel();
seen.cancelled = await jobs.job("square", later.id).result().catch(code);
seen.unknown = await jobs.enqueue("sqare").catch(code);
console.log(JSON.stringify(seen));
