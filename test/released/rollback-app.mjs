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
const trip = defineTask({
  name: "trip",
  async run(id, ctx) {
    const key = await ctx.step("book", () => {
      effect(`book ${id}`);
      ctx.emit(`booked ${id}`);
      return ctx.stepKey("book");
    });
    const large = await ctx.step("large", () => "x".repeat(60_000));
    const size = await ctx.invoke("measure", measure, large);
    const paid = await ctx.waitFor("paid", { timeout: "1d" });
    await ctx.step("ship", () => effect(`ship ${id}`));
    return [key === ctx.stepKey("book"), size, paid];
  },
  undo: (id) => effect(`undo ${id}`),
});

const place = { ...(data && { data }), ...(database && { database }) };
const worker = createWorker({ app: "travel", version: `v${deploy}`, ...place });
await worker.handle(tick).handle(measure).handle(trip).start();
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
  await until(() => ticks > 0 && readFileSync(ledger, "utf8").includes(`undo cancelled-${n}`));
}

async function begin(n) {
  for (const id of [`paid-${n}`, `cancelled-${n}`])
    await jobs.enqueue("trip", id, { id, concurrency: { key: id, hold: true } });
  await jobs.enqueue("measure", "next", {
    id: `next-${n}`,
    concurrency: { key: `paid-${n}`, hold: true },
  });
  await jobs.enqueue("measure", "x".repeat(Number(inputBytes)), { id: `later-${n}`, delay: "1d" });
  await jobs.schedule("often", { every: "1s" }, "tick", n);
  for (const id of [`paid-${n}`, `cancelled-${n}`])
    await until(
      async () => (await jobs.job("trip", id).view()).suspended?.waits[0]?.name === "paid",
    );
}

async function until(isDone) {
  while (!(await isDone())) await pause(50);
}
