// `node app.mjs N` is deploy N of an application. It finishes the work of the deploy before it, and leaves some for
// the next. Each effect is a line in the file LEDGER. It runs on this version and on the previous release.
import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { createWorker, defineTask } from "skein/worker";

const deploy = Number(process.argv[2]);
const { LEDGER: ledger, DATA: data, DATABASE_URL: database, INPUT_BYTES: inputBytes } = process.env;
const effect = (line) => appendFileSync(ledger, `${line}\n`);

let ticks = 0;
const tick = defineTask({ name: "tick", run: () => ++ticks });
const measure = defineTask({ name: "measure", run: (text) => text.length });
const notify = defineTask({ name: "notify", run: (id) => effect(`notify ${id}`) });
const trip = defineTask({
  name: "trip",
  tenant: { from: "team" },
  concurrency: { key: { from: "id" }, hold: true },
  async run({ id }, ctx) {
    const key = await ctx.step(
      "book",
      () => {
        effect(`book ${id}`);
        ctx.emit(`booked ${id}`);
        return ctx.stepKey("book");
      },
      { once: true },
    );
    await ctx.invokeAllSettled("legs", measure, ["out", null]);
    await ctx.skein.run(notify, id);
    const large = await ctx.step("large", () => "x".repeat(60_000));
    const size = await ctx.invoke("measure", measure, large);
    const paid = await ctx.waitFor("paid", { timeout: "1d" });
    await ctx.step("ship", () => effect(`ship ${id}`), { once: true, timeout: "1m" });
    return [key === ctx.stepKey("book"), size, paid];
  },
  undo: ({ id }, _, { mayHaveRun }) =>
    effect(`undo ${id} ${["book", "ship"].filter((name) => mayHaveRun(name)).join()}`),
  undoRetry: { attempts: Infinity },
});
// The deploy that enqueues it leaves it in the backoff of a withdrawn `once` step.
const quote = defineTask({
  name: "quote",
  run(n, ctx) {
    const ask = ({ noEffect }) => {
      effect(`quote-${n} in ${deploy}`);
      if (deploy === n) throw noEffect(new Error("refused"));
    };
    return ctx.step("ask", ask, { once: true, retry: { attempts: 2, backoff: ["1d"] } });
  },
});

const place = { ...(data && { data }), ...(database && { database }) };
const worker = createWorker({ app: "travel", version: `v${deploy}`, ...place });
await worker.handle(tick).handle(measure).handle(notify).handle(trip).handle(quote).start();
const { jobs } = worker;
if (deploy > 1) await finish(deploy - 1);
await begin(deploy);
await worker.close();

async function finish(n) {
  assert.equal((await jobs.job("measure", `next-${n}`).view()).state, "waiting");
  await jobs.job("trip", `paid-${n}`).send("paid", n);
  await jobs.job("trip", `cancelled-${n}`).cancel();
  for (let earlier = 1; earlier <= n; earlier++)
    assert.deepEqual(await jobs.job("trip", `paid-${earlier}`).result(), [true, 60_000, earlier]);
  assert.equal(await jobs.job("measure", `next-${n}`).result(), 4);
  const emitted = [];
  for await (const item of jobs.job("trip", `paid-${n}`).stream()) emitted.push(item);
  assert.match(JSON.stringify(emitted), new RegExp(`booked paid-${n}`));
  await jobs.job("measure", `later-${n}`).change({ at: new Date() });
  effect(`later-${n} ${String(await jobs.job("measure", `later-${n}`).result())}`);
  await jobs.job("quote", `${n}`).change({ at: new Date() });
  await jobs.job("quote", `${n}`).result();
  assert.equal(await jobs.where({ tenant: "acme", task: "trip", state: "succeeded" }).count(), n);
  await until(() => ticks > 0 && readFileSync(ledger, "utf8").includes(`undo cancelled-${n}`));
}

async function begin(n) {
  for (const id of [`paid-${n}`, `cancelled-${n}`])
    await jobs.enqueue("trip", { id, team: "acme" }, { id });
  await jobs.enqueue("measure", "next", {
    id: `next-${n}`,
    concurrency: { key: `paid-${n}`, hold: true },
  });
  await jobs.enqueue("measure", "x".repeat(Number(inputBytes)), { id: `later-${n}`, delay: "1d" });
  await jobs.enqueue("quote", n, { id: `${n}` });
  await until(async () => (await jobs.job("quote", `${n}`).view()).retryAt);
  await jobs.schedule("often", { every: "1s" }, "tick", n);
  for (const id of [`paid-${n}`, `cancelled-${n}`])
    await until(
      async () => (await jobs.job("trip", id).view()).suspended?.waits[0]?.name === "paid",
    );
}

async function until(isDone) {
  while (!(await isDone())) await pause(50);
}
