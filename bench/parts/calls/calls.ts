/** The calls that read and change jobs, on a small and a large queue. Each round fills the queues and empties them. */
import assert from "node:assert/strict";
import { chosenRounds, hasChosenRow } from "../../lib/choice.ts";
import { figure, type Row } from "../../lib/rows.ts";
import type { TimedCall } from "./client-program.ts";
import { numbersTo, type Census } from "./client.ts";
import { besideBullmq, inQuietTurns, type Sides } from "./sides.ts";

interface Size {
  /** This many jobs run, and as many are delayed. */
  readonly jobs: number;
  readonly rounds: number;
  /** The rounds of the calls that take milliseconds, within each of those rounds. */
  readonly shortRounds: number;
}

const plans = {
  full: [
    { jobs: 1_000, rounds: 3, shortRounds: 2 },
    { jobs: 100_000, rounds: 1, shortRounds: 7 },
  ],
  quick: [{ jobs: 100, rounds: 2, shortRounds: 1 }],
};
const warmUp: Size = { jobs: 4_000, rounds: 1, shortRounds: 5 };

export async function jobCalls(quick: boolean): Promise<Row[]> {
  await using open = new AsyncDisposableStack();
  const sides = await besideBullmq(open);
  if (!quick) await measureRound(sides, warmUp);
  const rows = new Map<string, Record<string, number[]>>();
  for (const size of plans[quick ? "quick" : "full"]) {
    const title = `${figure(size.jobs)} jobs:`;
    if (!hasChosenRow(title)) continue;
    for (let round = 0; round < chosenRounds(size.rounds); round++) {
      for (const [call, samples] of await measureRound(sides, size)) {
        const all = rows.getOrInsert(`${title} ${call}`, {});
        for (const [name, times] of Object.entries(samples)) (all[name] ??= []).push(...times);
      }
    }
  }
  return [...rows].map(([what, samples]) => ({ what, unit: "ms", samples }));
}

async function measureRound(sides: Sides, { jobs, shortRounds }: Size) {
  const rows = new Map<string, Row["samples"]>();
  const [failed, succeeded, each] = [jobs / 10, jobs - jobs / 10, Math.min(100, jobs / 10)];
  const callers = Object.values(sides).map(({ caller }) => caller);
  const expectAll = async (census: Census) => {
    for (const caller of callers) assert.deepEqual(await caller.call("census"), census);
  };
  const once = async (what: string, call: TimedCall) => {
    const samples = await inQuietTurns(sides, 1, (one) => one.call("time", call, [jobs]));
    rows.set(what, samples);
    // Such a round takes minutes.
    if (jobs > warmUp.jobs)
      console.error(`${what}: ${Object.values(samples).flat().map(figure).join("; ")} ms`);
  };
  /** Each round of a system gets its own number. */
  const often = async (what: string, call: TimedCall, numbersOf: (round: number) => number[]) => {
    const next = new Map(callers.map((one) => [one, numbersTo(shortRounds).map(numbersOf)]));
    const run = (one: (typeof callers)[number]) =>
      one.call("time", call, next.get(one)?.pop() ?? []);
    rows.set(what, await inQuietTurns(sides, shortRounds, run));
  };
  // They are spread over the queue. Fewer than ten rounds neither repeat a job nor reach a failed one.
  const spread = (round: number) => numbersTo(each).map((n) => (n * jobs) / each + round);
  const repeated = (times: number, n: number) => () => numbersTo(times).fill(n);

  for (const caller of callers) await caller.call("reset");
  await once("`enqueueMany`, until all have run", "enqueueAndRun");
  await once("`enqueueMany`, delayed", "enqueueDelayed");
  await expectAll({ ready: 0, delayed: jobs, succeeded, failed });
  await often("`queue.counts()`", "counts", repeated(30, jobs));
  for (const listed of new Set([10, Math.min(failed, 1_000)]))
    await often(
      `list ${figure(listed)} failed`,
      "listFailed",
      repeated(listed > 10 ? 1 : 10, listed),
    );
  await often("`job.view()`", "view", spread);
  await often("`job.result()`", "result", spread);
  await often("`job.cancel()`", "cancelOne", spread);
  const delayed = jobs - each * chosenRounds(shortRounds);
  await expectAll({ ready: 0, delayed, succeeded, failed });
  for (const caller of callers) await caller.call("pause");
  await once(`retry ${figure(failed)} failed`, "retryFailed");
  await once("cancel the other delayed", "cancelDelayed");
  await expectAll({ ready: failed, delayed: 0, succeeded, failed: 0 });
  await once(`delete ${figure(succeeded)} succeeded`, "deleteSucceeded");
  await expectAll({ ready: failed, delayed: 0, succeeded: 0, failed: 0 });
  return rows;
}
