// `node app.cjs write` stored the jobs, and `node app.cjs read` checks them. It uses SKEIN_URL, DATABASE_URL, or else the folder .skein.
const assert = require("node:assert/strict");
const { setTimeout: pause } = require("node:timers/promises");
const { createWorker, defineTask } = require("skein/worker");

const era = process.argv[2] === "write" ? "old" : "new";
const deposits = [];
let undone;
const withDefault = { "~standard": { version: 1, vendor: "test", validate: (input) => ({ value: { reference: era, ...input } }) } };
const stamp = defineTask({ name: "stamp", run: (n) => `${era} ${n}` });
const measure = defineTask({ name: "measure", run: (text) => `${text.length} ${text.slice(-4)}` });
const deposit = defineTask({
  name: "deposit",
  input: withDefault,
  run: async ({ n, reference }, ctx) => {
    const booked = await ctx.step("book", () => ({ era, key: ctx.stepKey("book"), laterKey: ctx.stepKey("pay") }));
    const child = await ctx.skein.run(stamp, n);
    if (n === 1) await ctx.waitFor("approved", { timeout: "1800d" });
    await ctx.step("pay", () => void deposits.push(n));
    return [reference, booked.era, booked.key === ctx.stepKey("book"), booked.laterKey === ctx.stepKey("pay"), child].join("|");
  },
});
const refused = defineTask({
  name: "refused",
  run: async (_, ctx) => {
    const key = await ctx.step("first", () => ctx.stepKey("second"));
    return ctx.step("second", () => { assert.equal(era, "new"); return key === ctx.stepKey("second"); });
  },
});
const trip = defineTask({
  name: "trip",
  run: async (_, ctx) => { await ctx.step("book", () => ctx.stepKey("book")); await ctx.waitFor("never", { timeout: "1800d" }); },
  undo: (_, ctx, { keyOf, values }) => { assert.equal(era, "new"); undone = values.book === keyOf("book"); },
});
const place = process.env.SKEIN_URL ? {} : process.env.DATABASE_URL ? { database: process.env.DATABASE_URL } : { data: ".skein" };
const worker = createWorker({ app: "bank", version: era, callTimeout: "60s", ...place }).handle(stamp).handle(measure).handle(deposit).handle(refused).handle(trip);
const { jobs } = worker;
const result = (task, id) => jobs.job(task, id).result({ timeout: "120s" });
const key = "https://example.com/accounts/Zoë?page=1";

async function write() {
  for (const n of [1, 2, 3]) await jobs.enqueue("deposit", { n }, { id: `${n}`, concurrency: { key, hold: true } });
  await jobs.enqueue("measure", `${"é".repeat(600_000)}tail`, { id: "large", delay: "1800d" });
  await jobs.enqueue("refused", null, { id: "1" });
  await jobs.enqueue("trip", null, { id: "1" });
  await jobs.schedule(key, { cron: "0 9 1 7 *", timezone: "Europe/Berlin" }, "stamp", 0);
  await pause(20_000);
  await jobs.job("trip", "1").cancel();
  await pause(25_000);
  process.kill(process.pid, "SIGKILL");
}

async function read() {
  assert.match(JSON.stringify(await jobs.schedules()), /Europe\/Berlin/);
  await pause(2000);
  assert.deepEqual(deposits, []);
  await jobs.job("deposit", "1").send("approved");
  assert.equal(await result("deposit", "1"), "old|old|true|true|old 1");
  assert.equal(await result("deposit", "3"), "new|new|true|true|new 3");
  assert.deepEqual(deposits, [1, 2, 3]);
  await jobs.job("measure", "large").change({ at: new Date() });
  assert.equal(await result("measure", "large"), "600004 tail");
  await jobs.job("refused", "1").retry();
  assert.equal(await result("refused", "1"), true);
  await jobs.queue("default").retry({ state: "failed", task: "trip/undo" });
  for (let tries = 0; undone === undefined && tries < 300; tries++) await pause(200);
  assert.equal(undone, true);
  await worker.close();
}

void worker.start().then(era === "old" ? write : read);
