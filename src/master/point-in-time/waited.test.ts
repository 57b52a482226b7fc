// What tasks waited for, on the pure core. A copy of the state after each turn stands for the history.

import { expect, test } from "vitest";
import { lines, type Submitted } from "../../core/cluster.fixture.ts";
import { GangCluster } from "../../core/gangs/gangs.fixture.ts";
import { present } from "../../core/invariants.ts";
import type { AnswerOf, Request } from "../../core/machine.ts";
import { decodeState, encodeState } from "../../core/snapshot.ts";
import type { Job, State } from "../../core/state.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { endReasons } from "../../protocol/model.ts";
import type { When } from "../../protocol/point-in-time/as-of.ts";
import type { HistoricalState } from "./historical-states.ts";
import type { Span } from "./questions.ts";
import { explainWait } from "./waited.ts";

const second = 1_000;
/** The fixture's clock is this far ahead of cluster time. */
const epoch = 1_700_000_000_000;

class Recorded extends GangCluster {
  readonly states: State[] = [];
  /** The history lacks the points in time before this time. */
  begins = 0;
  /** Nothing was recorded in this span. */
  silent: Span = { from: 0, to: 0 };

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = super.ask(request);
    if (this.entries.length > 0)
      this.states.push(decodeState(structuredClone(encodeState(this.state))));
    return answer;
  }

  get wall(): number {
    return epoch + this.time;
  }

  at = async (when: When): Promise<HistoricalState> => {
    const last = this.states.findLast((one) =>
      "wall" in when ? one.wall <= when.wall : one.index <= when.index,
    );
    const state = present(last, "a state");
    const wall = "wall" in when ? when.wall : state.wall;
    if (wall < this.begins) throw new SkeinError("history_gone", "Gone.");
    const isSilent = wall >= this.silent.from && wall < this.silent.to;
    const asOf = {
      time: "",
      recorded: "",
      batch: state.index,
      ...(isSilent && { silentUntil: "later" }),
    };
    return { state, wall, time: wall - epoch, asOf };
  };

  /** Each reason as "SECONDS TEXT". */
  async waits({ id }: Job, task = 0, runs: Span[] = []): Promise<string[]> {
    const { ms, reasons } = await explainWait(this, { job: id, task, until: this.wall, runs });
    expect(reasons.reduce((sum, one) => sum + one.ms, 0)).toBe(ms);
    return reasons.map((one) => `${one.ms / second} ${one.text}`);
  }

  needing(amounts: Record<string, number>, more: Submitted = {}): Job {
    const needs = { amounts, required: {}, preferred: {} };
    return this.submit({ ...more, spec: { ...more.spec, needs } });
  }
}

test("a task waits behind older tasks, then for room, and its wait ends when it starts", async () => {
  const cluster = new Recorded();
  const w1 = cluster.worker("w1", { cpu: 4_000, memory: 8_192_000 });
  const job = cluster.needing(
    { cpu: 1_000, memory: 8_192_000 },
    { tasks: 3, spec: { queue: "film" } },
  );
  cluster.wait(24 * second);
  cluster.report(w1, job, [{ task: 0, micros: 24_000_000 }]);
  cluster.wait(8 * second);
  const reasons = ['24 behind older tasks in queue "film"', "8 for a worker with 8 GiB free"];
  expect(await cluster.waits(job, 2)).toEqual(reasons);
  cluster.report(w1, job, [{ task: 1, micros: 8_000_000 }]);
  cluster.wait(500 * second);
  expect(await cluster.waits(job, 2)).toEqual(reasons);
  expect(await cluster.waits(job, 0)).toEqual([]);
});

test("the time behind another job, in a paused queue and without a worker is told apart, in order", async () => {
  const cluster = new Recorded();
  const w1 = cluster.host("w1");
  const first = cluster.submit();
  const job = cluster.needing(
    { gpu: 2_000 },
    { spec: { after: [{ job: first.id, mode: "all" }] } },
  );
  cluster.setQueue({}, true);
  cluster.wait(4 * second);
  cluster.report(w1, first, [{ task: 0 }]);
  cluster.wait(8 * second);
  cluster.setQueue({}, false);
  cluster.wait(16 * second);
  cluster.setQueue({}, true);
  cluster.wait(4 * second);
  expect(await cluster.waits(job)).toEqual([
    "4 for job 00000000 to finish",
    '12 for the paused queue "q" to be resumed',
    "16 for a worker with 2 gpu",
  ]);
});

test("a rate is one reason, although its countdown changes", async () => {
  const cluster = new Recorded().hosts(4);
  cluster.setQueue({ rate: { count: 1, perMs: 32 * second } });
  const job = cluster.submit({ tasks: 2 });
  cluster.wait(32 * second);
  expect(cluster.letters(job)).toBe("aa");
  expect(await cluster.waits(job, 1)).toEqual(['32 on the rate limit of queue "q"']);
});

test.each<[string, Submitted["spec"], (cluster: Recorded) => void]>([
  ["for its delay to elapse", { delayMs: 60 * second }, (cluster) => cluster.hosts(1)],
  ["for a worker to join", {}, () => {}],
  ["for a worker that accepts work", {}, (cluster) => cluster.lose(cluster.host("w1"))],
  ["for capacity for its entire gang", { gang: true }, (cluster) => cluster.hosts(2).submit()],
  [
    "for a worker with label zone=b",
    { needs: { amounts: { cpu: 1_000 }, required: { zone: "b" }, preferred: {} } },
    (cluster) => cluster.hosts(1),
  ],
  [
    'behind higher-priority tasks in queue "q"',
    {},
    (cluster) => cluster.hosts(1).submit({ tasks: 5, spec: { priority: 1 } }),
  ],
  [
    'on the concurrency limit of queue "q"',
    {},
    (cluster) => {
      cluster.setQueue({ runningMax: 1 });
      cluster.hosts(4).submit();
    },
  ],
  [
    'on the concurrency limit of key "db"',
    { concurrency: { key: "db", limit: 1 } },
    (cluster) => cluster.hosts(4).submit({ spec: { concurrency: { key: "db", limit: 1 } } }),
  ],
])("a task waits %s", async (text, spec, prepare) => {
  const cluster = new Recorded();
  prepare(cluster);
  const job = cluster.submit({ tasks: 2, ...(spec && { spec }) });
  cluster.wait(16 * second);
  expect(await cluster.waits(job)).toEqual([`16 ${text}`]);
});

test("backoff counts, and the hours in which an earlier attempt ran do not", async () => {
  const cluster = new Recorded();
  const retry = {
    attempts: 2,
    backoffMs: 600 * second,
    backoffMaxMs: 600 * second,
    finalErrors: [],
  };
  const job = cluster.submit({ spec: { retry } });
  cluster.wait(8 * second);
  const w1 = cluster.host("w1");
  const from = cluster.wall;
  cluster.wait(7_200 * second);
  cluster.report(w1, job, [{ task: 0, code: endReasons.error.code }]);
  const runs = [{ from, to: cluster.wall }];
  cluster.wait(24 * second);
  expect(await cluster.waits(job, 0, runs)).toEqual([
    "8 for a worker to join",
    "24 for its next retry",
  ]);
});

test("a task of an open job waits from the arrival of its own part", async () => {
  const cluster = new Recorded();
  const job = cluster.submit({ open: true });
  cluster.wait(7_200 * second);
  cluster.ask({ kind: "part", job: job.number, part: 0, input: lines(1) });
  cluster.wait(8 * second);
  expect(await cluster.waits(job)).toEqual(["8 for a worker to join"]);
});

test("a silence and a history that begins later are named, and an unknown end is refused", async () => {
  const cluster = new Recorded();
  const job = cluster.submit();
  cluster.begins = cluster.wall + 8 * second;
  cluster.silent = { from: cluster.begins, to: cluster.begins + 20 * second };
  cluster.wait(32 * second);
  expect(await cluster.waits(job)).toEqual([
    "8 for reasons that the history no longer shows",
    "20 for a leader to be elected",
    "4 for a worker to join",
  ]);
  cluster.begins = Infinity;
  await expect(cluster.waits(job)).rejects.toMatchObject({ code: "history_gone" });
});
