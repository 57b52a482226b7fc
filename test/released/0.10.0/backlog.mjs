// With 0.10.0, `node backlog.mjs write` stored the jobs in the folder .skein, whose `skein master` had SKEIN_SNAPSHOT_BATCHES=50
// and was then killed. backlog.tar.br is that folder. `node backlog.mjs read` checks the jobs at SKEIN_URL.
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { createWorker, defineTask } from "skein/worker";

const era = process.argv[2] === "write" ? "old" : "new";
const greet = defineTask({ name: "greet", queue: "mail", run: (name) => `${era} hello ${name}` });
// Its row has the rank of its version, the mark of a `once` step, a failed attempt, an early event, a missed event and two open waits.
const stay = defineTask({
  name: "stay",
  retry: { attempts: 3, backoff: 1 },
  run: async (guest, ctx) => {
    if (ctx.attempt === 1) throw new Error("busy");
    const booked = await ctx.step("book", () => era, { once: true });
    const coupon = await ctx.waitFor("coupon", { timeout: "10ms" });
    const paid = await Promise.race([ctx.waitFor("paid", { timeout: "1800d" }), ctx.sleep("deadline", "1799d")]);
    return [guest, booked, coupon, paid, await ctx.waitFor("wish", { timeout: "10ms" }), era];
  },
});
const worker = createWorker({ app: "travel", version: era, ...(era === "old" && { data: ".skein" }) }).handle(greet).handle(stay);
const { jobs } = worker;
const result = (task, id) => jobs.job(task, id).result({ timeout: "90s" });
const waitsOf = async (id) => (await jobs.job("stay", id).view()).suspended?.waits.map(({ name }) => name).toSorted();

async function write() {
  for (const id of ["stay-paid", "stay-cancelled"]) {
    await jobs.enqueue("stay", "Zoë", { id });
    await jobs.job("stay", id).send("wish", "sea view");
    while ((await waitsOf(id))?.length !== 2) await pause(100);
  }
  // A suspension becomes final after a minute.
  await pause(63_000);
  await jobs.enqueue("greet", "Zoë", { id: "labeled", delay: "1800d", labels: { city: "Łódź" }, tenant: "acme", priority: 3 });
  // A master leaves its newest 2,048 jobs unpacked.
  const ids = Array.from({ length: 2_500 }, (_, n) => `later-${String(n).padStart(3, "0")}`);
  await jobs.enqueueMany(ids.map((id, n) => ({ task: "greet", input: `guest ${n}`, id, delay: "1800d" })));
  // These batches cause snapshots, after which the journal is trimmed.
  for (let n = 0; n < 150; n++) {
    await jobs.queue("mail").set({ runningMax: 100 + n });
    await pause(50);
  }
}

async function read() {
  assert.equal((await jobs.queue("mail").counts()).delayed, 2_501);
  await assert.rejects(jobs.enqueue("greet", "other", { id: "later-007" }), { code: "conflict" });
  assert.equal((await jobs.enqueue("greet", "guest 7", { id: "later-007", delay: "1800d" })).created, false);
  const { labels, tenant, priority, created, due } = await jobs.job("greet", "labeled").view();
  const days = Math.round((Date.parse(due) - Date.parse(created)) / 86_400_000);
  assert.deepEqual([labels, tenant, priority, days], [{ city: "Łódź" }, "acme", 3, 1_800]);
  for (const id of ["labeled", "later-007"]) await jobs.job("greet", id).change({ at: new Date() });
  assert.equal(await result("greet", "labeled"), "new hello Zoë");
  assert.equal(await result("greet", "later-007"), "new hello guest 7");

  assert.deepEqual(await waitsOf("stay-paid"), ["deadline", "paid"]);
  const send = (name, value = 42) => jobs.job("stay", "stay-paid").send(name, value);
  await assert.rejects(send("wish"), { code: "conflict" });
  assert.deepEqual([await send("coupon"), await send("wish", "sea view"), await send("paid")], ["late", "duplicate", "accepted"]);
  assert.deepEqual(await result("stay", "stay-paid"), ["Zoë", "old", null, 42, "sea view", "new"]);
  await jobs.job("stay", "stay-cancelled").cancel();
  await assert.rejects(result("stay", "stay-cancelled"), { code: "task_failed" });
}

await worker.start();
await (era === "old" ? write() : read());
await worker.close();
