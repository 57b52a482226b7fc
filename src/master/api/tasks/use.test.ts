import { afterEach, beforeEach, expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { advisedAmounts } from "../../../protocol/compute/advice.ts";
import { adviceText, useLines } from "../../../display/use-text.ts";
import { jobUseSchema } from "../../../protocol/compute/use-view.ts";
import { endReasons } from "../../../protocol/model.ts";
import type { OutcomeItem } from "../../../protocol/outcome-block.ts";
import { ApiWorld, settled } from "../api-world.fixture.ts";

let world: ApiWorld;
let worker: number;
beforeEach(async () => {
  world = await ApiWorld.open();
  worker = await world.register(
    "w1",
    { cpu: 8_000, memory: 16_384_000, seats: 99_000 },
    manifestOf(["order"]),
  );
});
afterEach(() => world[Symbol.asyncDispose]());

const used = (cores: number, mib: number) => ({
  micros: 1e6,
  facts: { use: { runMs: 1_000, cpuMs: cores * 1_000, peakBytes: mib * 2 ** 20 } },
});

async function run(ends: Partial<OutcomeItem>[], more = {}): Promise<string> {
  const needs = { amounts: { cpu: 4_000, memory: 4_096_000, ...more } };
  const job = await world.submit(
    ends.map(() => 0),
    {},
    { needs, onFailure: "continue" },
  );
  await settled();
  await world.work(worker, job, (task) => ends[task] ?? {});
  return job;
}

async function said(job: string): Promise<string[]> {
  const use = jobUseSchema.parse((await world.get(`/v1/jobs/${job}/use`)).json);
  return [...useLines(use).map(([, text]) => text), ...(use.advice ? adviceText(use.advice) : [])];
}

test("a job shows its use and advice that keeps its other amounts, also from the archive", async () => {
  const job = await run([used(0.9, 310), used(1.2, 420), used(0.8, 300), {}], { seats: 1_500 });
  const expected = [
    "0.9 of 4 cores used (median of 3 attempts)",
    "310 MiB median, 420 MiB peak (task 1), of 4.0 GiB",
    "--needs cpu=1 memory=576MiB seats=1.5",
    "would fit 8 concurrently on the workers, instead of 2",
  ];
  expect(await said(job)).toEqual(expected);
  world.retire(job);
  expect(await said(job)).toEqual(expected);
});

test("what was not measured is unknown", async () => {
  expect(await said(await run([{ micros: 1e6 }]))).toEqual([
    "unknown, of 4 cores",
    "unknown, of 4.0 GiB",
  ]);
});

const killed = { code: endReasons.outOfMemory.code };
test.each([
  ["needs that are nearly right", [used(3, 2_000)], undefined],
  ["failures alone", [{ ...used(1, 10), code: endReasons.exit.code }], undefined],
  ["one slow task among tiny ones", [{ ...used(0, 60), micros: 1e5 }, {}, {}], undefined],
  ["an unmeasured out_of_memory", [killed, used(1, 10)], "--needs cpu=1 memory=4096MiB"],
  ["more cores than any worker offers", [used(30, 10)], "--needs cpu=8 memory=64MiB"],
  ["a task that only waits", [used(0, 10)], "--needs cpu=0.1 memory=64MiB"],
])("the advice after %s", async (_, ends, advice) => {
  expect((await said(await run(ends)))[2]).toBe(advice);
});

test("advice stays within a bound on memory, and adds no limit that tasks would exceed", () => {
  const advised = (more: object) =>
    advisedAmounts(
      { cpu: 2_000, ...more },
      { cores: 1, peakBytes: 2 ** 30 },
      { memory: 1_100_000 },
    );
  expect(advised({ memory: 1_024_000 })).toEqual({ cpu: 1_000, memory: 1_100_000 });
  expect(advised({})).toEqual({ cpu: 1_000 });
});

test("a named task is compared with the other jobs of its name", async () => {
  const ids: string[] = [];
  for (const mib of [900, 100, 200]) {
    await world.post("/v1/enqueue", { jobs: [{ task: "order", id: `${mib}` }] });
    ids.unshift(String((await world.get(`/v1/tasks/order/jobs/${mib}`)).json["id"]));
    await world.work(worker, ids[0] ?? "", () => used(0.2, mib));
  }
  await run([used(4, 4_000)]);
  expect((await said(ids[0] ?? "")).slice(0, 3)).toEqual([
    "0.2 of 1 core used (median of 3 attempts in the last 3 jobs with this name)",
    `200 MiB median, 900 MiB peak (job ${ids[2]?.slice(0, 8)}), none reserved`,
    "--needs cpu=0.2 memory=1152MiB",
  ]);
});
