// Steps in real slots, through suspensions, deploys and aborts. Effects are counted in a file that Skein does not write.

import { appendFile, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Skein } from "skein";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { createProducer } from "skein/producer";
import { linkSkein } from "../../tools/frameworks.ts";
import { endProcess, ProcessCluster, until } from "../process-cluster.ts";

const changes = { added: ["new", "last"], removed: ["b", "c"] };

const app = (steps: readonly string[]) => `
import { appendFileSync, existsSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { defineTask } from "skein";

const task = (name, run, more) => defineTask({ name, ...more, run: (id, ctx) => {
  const note = (what) => void appendFileSync("ledger", id + " " + what + "\\n");
  const until = async (file, signal) => { while (!existsSync(id + "." + file)) await pause(5, null, { signal }); };
  return run(ctx, note, until);
} });

export const approval = task("approval", async (ctx, note, until) => {
  const asked = until("read", ctx.signal).then(() => ctx.step("ask", () => note("ask")));
  const answer = await ctx.waitFor("approved", { timeout: "1d" });
  await asked;
  return answer;
});

export const wrapped = task("wrapped", async (ctx, note, until) => {
  note("in " + process.pid);
  const read = new Promise((resolve, reject) => {
    ctx.signal.addEventListener("abort", () => reject(new Error("canceled")));
    until("read").then(resolve);
  });
  const asked = read.then(() => ctx.step("ask", () => note("ask")));
  await ctx.waitFor("approved", { timeout: "1d" });
  await asked;
});

class Declined extends Error { final = true; }

export const refunds = task("refunds", async (ctx, note) => {
  await ctx.step("charge", () => Promise.reject(new Declined())).catch(() => {});
  for (let i = 0; i < 20; i++) {
    await ctx.step("refund " + i, () => (note(i + " by " + ctx.worker), pause(200, null, { signal: ctx.signal })));
  }
});

export const returning = task("returning", async (ctx, note, until) => {
  void ctx.waitFor("stop", { timeout: "1d" });
  await until("read");
  return "read";
});

export const sequential = task("sequential", async (ctx, note) => {
  note("start");
  ctx.signal.addEventListener("abort", () => note("released"));
  for (const name of ${JSON.stringify(steps)}) {
    await ctx.unrecorded(() => pause(1));
    await ctx.step(name, () => note(name));
  }
  return ctx.waitFor("paid", { timeout: "1d" });
}, ${JSON.stringify(steps.includes("new") ? { changes } : {})});

export const mails = task("mails", async (ctx, note, until) => {
  await ctx.step("first", () => (note("first"), until("sent")));
  await ctx.step("second", () => note("second by " + ctx.worker));
});

export const sale = task("sale", async (ctx, note, until) => {
  ctx.waitFor("never", { timeout: "1d" }).catch(() => note("aborted"));
  try {
    await ctx.step("charge", async () => {
      note("charge");
      await until("charged");
      return "x".repeat(100_000);
    });
    await ctx.step("ship", () => note("ship"));
  } catch (error) {
    await ctx.step("refund", () => note("refund"));
  }
});

export const withdrawn = task("withdrawn", async (ctx) => {
  await Promise.race([ctx.waitFor("paid", { timeout: "1d" }), ctx.waitFor("withdraw", { timeout: "1d" })]);
  const payment = await ctx.stopWaiting("paid");
  await ctx.waitFor("close", { timeout: "1d" });
  return payment;
});`;

let cluster: ProcessCluster;
let skein: Skein;
let workers = 0;
let jobs = 0;

async function startWorker(steps: readonly string[], grace = "1m"): Promise<void> {
  const id = `w${++workers}`;
  await writeFile(join(cluster.dir, "jobs.mjs"), app(steps));
  const flags = ["--app", join(cluster.dir, "jobs.mjs"), "--app-dir", cluster.dir];
  cluster.startWorker(id, [...flags, "--grace", grace]);
  await until(async () => (await stateOf(id)) === "active");
}

async function stateOf(worker: string) {
  return (await skein.client.workers()).items.find(({ id }) => id === worker)?.state;
}

/** `meanwhile` runs once the old worker is draining. */
async function deploy(steps: readonly string[], meanwhile?: () => Promise<unknown>): Promise<void> {
  const id = `w${workers}`;
  const ended = endProcess(cluster.worker(id), "SIGTERM");
  await expect.poll(() => stateOf(id)).not.toBe("active");
  await meanwhile?.();
  await ended;
  await startWorker(steps);
}

beforeAll(async () => {
  cluster = await ProcessCluster.start({ workers: 0, cpus: 4 });
  skein = await cluster.connect();
  await linkSkein(cluster.dir);
  await writeFile(join(cluster.dir, "ledger"), "");
  await startWorker(["a", "b", "c"]);
});

afterAll(async () => {
  await skein.close();
  await cluster[Symbol.asyncDispose]();
});

describe.each([1, 10])("with perSlot %i", (perSlot) => {
  async function enqueue(task: string) {
    const id = `job${++jobs}`;
    await createProducer({ skein }).enqueue(task, id, { id, perSlot });
    const job = createProducer({ skein }).job(task, id);
    const ledger = async () => {
      const lines = (await readFile(join(cluster.dir, "ledger"), "utf8")).split("\n");
      return lines
        .filter((line) => line.startsWith(`${id} `))
        .map((line) => line.slice(id.length + 1));
    };
    const suspended = () => expect.poll(async () => (await job.view()).suspended).toBeDefined();
    return {
      job,
      ledger,
      suspended,
      refusal: async () => (await job.view()).parked?.error.code,
      touch: (file: string) => appendFile(join(cluster.dir, `${id}.${file}`), ""),
    };
  }

  test("a read that the suspension's signal has ended is repeated, and the step after it is refused", async () => {
    const { job, ledger, touch, refusal } = await enqueue("approval");
    await expect.poll(async () => (await job.view()).attempts).toBeGreaterThan(1);
    await touch("read");
    await expect.poll(refusal).toBe("unrecorded_await");
    expect(await ledger()).toEqual([]);
    await job.cancel();
  });

  test("a deploy wakes a function that is still reading, and not one that only waits", async () => {
    await deploy(["a", "b", "c"]);
    const [idle, reading] = [await enqueue("sequential"), await enqueue("returning")];
    await Promise.all([idle.suspended(), reading.suspended()]);
    expect(await idle.ledger()).toEqual(["start", "a", "b", "c", "released"]);

    await deploy(["new", "a", "last"]);
    await reading.touch("read");
    expect(await reading.job.result()).toBe("read");
    const { id, attempts } = await idle.job.view();
    expect(attempts).toBe(1);

    await idle.job.send("paid", 7);
    expect(await idle.job.result()).toBe(7);
    expect((await idle.ledger()).slice(5)).toEqual(["start", "new", "last"]);
    // A replay that had waited for a removed step would have skipped it.
    expect((await skein.client.steps(id)).items.filter(({ skipped }) => skipped)).toEqual([]);
  });

  test("a deploy hands a job over between two steps", async () => {
    const { job, ledger, touch } = await enqueue("mails");
    await expect.poll(ledger).toEqual(["first"]);
    await deploy(["a"], () => touch("sent"));
    await job.result();
    expect(await ledger()).toEqual(["first", `second by w${workers}`]);
  });

  test(`a task that has caught an error of its own class is handed over before the grace period ends`, async () => {
    await endProcess(cluster.worker(`w${workers}`), "SIGTERM");
    await startWorker(["a"], "3s");
    const { job, ledger } = await enqueue("refunds");
    await expect.poll(ledger).not.toEqual([]);
    await deploy(["a"]);
    await job.result();
    expect((await ledger()).map((line) => parseInt(line))).toEqual([...Array(20).keys()]);
  });

  test("a read that rejects with its own error at the suspension is repeated, and breaks no process", async () => {
    const { job, ledger, touch, refusal } = await enqueue("wrapped");
    await expect.poll(async () => (await ledger()).length).toBeGreaterThan(1);
    await touch("read");
    await expect.poll(refusal).toBe("unrecorded_await");
    await job.cancel();
    const pids = new Set((await ledger()).flatMap((line) => line.match(/\d+/) ?? []));
    // The worker keeps a process that is not broken.
    for (const pid of pids) expect(process.kill(Number(pid), 0)).toBe(true);
  });

  test("a cancel begins no step, and keeps the value of the one that was running", async () => {
    const { job, ledger, touch } = await enqueue("sale");
    await expect.poll(ledger).toEqual(["charge"]);
    await job.cancel();
    await expect.poll(ledger).toContain("aborted");
    await touch("charged");
    await job.retry({ force: true });
    await job.result();
    expect(await ledger()).toEqual(["charge", "aborted", "ship"]);
  });

  test("an event is late once the task has stopped waiting for it", async () => {
    const { job } = await enqueue("withdrawn");
    await job.send("withdraw");
    const waits = async () => (await job.view()).suspended?.waits;
    await expect.poll(waits).toMatchObject([{ name: "close" }]);
    expect(await job.send("paid", 7)).toBe("late");
    await job.send("close");
    expect(await job.result()).toBeNull();
  });
});
