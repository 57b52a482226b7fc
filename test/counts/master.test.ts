// Holds the amount of code that the master's main thread runs per job and per step. Most of it is too cold to be
// optimized, so these counts predict CPU time, and unlike a timing they repeat.

import { fork, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createProducer } from "skein/producer";
import { createWorker, defineTask } from "skein/worker";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { endProcess } from "../processes/tools.ts";
import { expectRecorded, type Called } from "./function-counts.ts";

const [warmUps, samples] = [40, 25];
const data = mkdtempSync(join(tmpdir(), "skein-counts-"));
let master: ChildProcess;
let access: { url: string; token: string };

beforeAll(async () => {
  const main = new URL("../../dist/cli/main.js", import.meta.url);
  const execArgv = ["--import", new URL("./coverage-probe.mjs", import.meta.url).href];
  const stdio = ["ignore", "ignore", "ignore", "ipc"] as const;
  master = fork(main, ["master", "--data", data, "--port", "0"], { execArgv, stdio: [...stdio] });
  const read = (name: string) => readFileSync(join(data, name), "utf8");
  await vi.waitFor(() => expect(read("masters/m1/address")).toMatch(/\n$/), 30_000);
  access = { url: read("masters/m1/address").trim(), token: read("token").trim() };
});
afterAll(async () => {
  await endProcess(master, "SIGKILL");
  rmSync(data, { recursive: true });
});

async function takeCalls(): Promise<Called[]> {
  master.send("take");
  return (await once(master, "message"))[0];
}

async function sample(
  unit: (name: string) => Promise<unknown>,
  take = takeCalls,
): Promise<Called[][]> {
  for (let n = 0; n < warmUps; n++) await unit(`warm-${n}`);
  await take();
  const all = [];
  for (let n = 0; n < samples; n++) {
    await unit(`unit-${n}`);
    all.push(await take());
  }
  return all;
}

test("a lone, awaited job runs no more of the master's code than is recorded", async () => {
  await using worker = createWorker({ app: "shop", ...access });
  // It lasts long enough for its caller to wait for it.
  await worker.handle(defineTask({ name: "send", run: () => sleep(20, 7) })).start();
  const jobs = createProducer(access);
  const calls = await sample(async (id) => {
    await jobs.enqueue("send", { id, to: "ann@example.com", template: "welcome" }, { id });
    expect(await jobs.job("send", id).result()).toBe(7);
  });
  expectRecorded("job.txt", calls);
});

test("a step runs no more of the master's code than is recorded", async () => {
  await using worker = createWorker({ app: "shop", ...access });
  let calls: Called[][] = [];
  const flow = defineTask({
    name: "flow",
    run: async (_, ctx) =>
      void (calls = await sample(
        (name) => ctx.step(name, () => 7),
        () => ctx.unrecorded(takeCalls),
      )),
  });
  await worker.handle(flow).start();
  await worker.jobs.enqueue("flow", null, { id: "flow" });
  await worker.jobs.job("flow", "flow").result();
  expectRecorded("step.txt", calls);
});
