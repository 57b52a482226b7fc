// Random histories of gangs among other jobs, with failures, losses, drains and cancels. The state is recounted
// after every turn, which also finds half gangs. A standby must reach the same digest from the entries.

import { expect, test } from "vitest";
import { assertState, digestOf } from "../../../test/simulator/check-state.ts";
import { Random } from "../../../test/simulator/random.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons, taskState } from "../../protocol/model.ts";
import { encodeStored, storedBit } from "../../protocol/outcome-block.ts";
import { apply } from "../apply.ts";
import { attemptOf, isEnded } from "../columns.ts";
import { needs } from "../flows/flows.fixture.ts";
import { present } from "../invariants.ts";
import type { AnswerOf, Request } from "../machine.ts";
import { tasksOn } from "../on-worker.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job, State } from "../state.ts";
import { openBatch } from "../turn.ts";
import { GangCluster } from "./gangs.fixture.ts";

const seeds = Number(process.env["SKEIN_HISTORIES"] ?? 20);
const { error, finalError, drained, roundOver, noInput } = endReasons;

/** Follows the orders as workers would, and the entries as a standby would. */
class WatchedCluster extends GangCluster {
  readonly standby: State = decodeState(encodeState(this.state));
  /** "job/task" → the worker that was told to start it, until it reports or is lost. */
  readonly #running = new Map<string, number>();

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = super.ask(request);
    if (this.entries.length > 0) openBatch(this.standby, this.state);
    for (const entry of this.entries) {
      apply(this.standby, entry, []);
      if (entry.kind === "memberEnded") this.#running.delete(`${entry.job}/${entry.task}`);
      else if (entry.kind === "workerLost") {
        for (const [name, on] of this.#running) if (on === entry.worker) this.#running.delete(name);
      } else if (entry.kind === "roundStarted") {
        const left = [...this.#running.keys()].filter((name) => name.startsWith(`${entry.job}/`));
        if (left.length > 0) throw new Error(`two rounds run: ${left.join()}`);
      } else if (entry.kind === "assigned") {
        const { job, first, count, worker } = entry;
        for (let i = 0; i < count; i++) this.#running.set(`${job}/${first + i}`, worker);
      }
    }
    return answer;
  }

  attempts(): { job: Job; task: number }[] {
    const ranges = [...this.state.workers.values()].flatMap((one) => tasksOn(this.state, one));
    return ranges.flatMap(({ job, first, count }) =>
      Array.from({ length: count }, (_, i) => ({ job: this.job(job), task: first + i })),
    );
  }
}

function act(cluster: WatchedCluster, random: Random, step: number): void {
  const below = (count: number) => Math.floor(random.float() * count);
  const pick = <T>(items: readonly T[]) => items[below(items.length)];
  const oneOf = <T>(items: readonly T[]) => present(pick(items), "item");
  const worker = pick([...cluster.state.workers.values()].filter(({ lostTime }) => lostTime === 0));
  const other = pick([...cluster.state.jobs.values()]);
  const one = pick(cluster.attempts());
  const spec = {
    ...needs({ cpu: oneOf([500, 1_000, 2_000]) }),
    queue: oneOf(["q", "r"]),
    priority: oneOf([0, 0, 1]),
    onFailure: oneOf(["continue", "stop", "ask"] as const),
    retry: {
      attempts: 1 + below(3),
      backoffMs: below(2_000),
      backoffMaxMs: 5_000,
      finalErrors: [],
    },
    timeouts: { queuedMs: oneOf([0, 0, 0, 90_000]), runMs: 0, silenceMs: 0 },
    concurrency: below(5) === 0 ? { key: "db", limit: 6 } : null,
    after:
      other && below(5) === 0 ? [{ job: other.id, mode: oneOf(["all", "each"] as const) }] : [],
  };
  const hash = oneOf(["b", "c", "d"]).repeat(64);
  const stored = { code: storedBit, value: encodeStored({ hash, size: 1e6, encoding: "json" }) };
  const code = oneOf([error, error, finalError, drained, noInput]).code;
  const drain = { kind: "drain", deadlineMs: 0, exit: false, undo: below(2) === 0 } as const;
  const finish = () =>
    one && cluster.end(one.job, one.job.gang?.isBroken ? roundOver.code : 0, one.task);
  oneOf([
    () => cluster.gang(2 + below(5), spec),
    () => cluster.gang(2 + below(2), spec),
    () => cluster.submit({ tasks: 1 + below(8), spec }),
    () => one && cluster.end(one.job, code, one.task),
    () => one && cluster.endWith(one.job, one.task, stored, [hash]),
    () => one && cluster.giveBack(one.job, one.task),
    () => one && worker && cluster.report(worker.number, one.job, [{ task: 0, attempt: below(3) }]),
    () => worker && below(2) === 0 && cluster.lose(worker.number),
    () => worker && cluster.ask({ ...drain, worker: worker.number }),
    () =>
      other && below(3) === 0 && cluster.ask({ kind: "cancelTask", job: other.number, task: 0 }),
    () => {
      const more = { incarnation: `${step}`, labels: { zone: oneOf(["a", "b"]) } };
      cluster.host(`w${below(5)}`, 1 + below(4), more);
    },
    () => cluster.setQueue({ runningMax: oneOf([0, 4, 8]) }, below(6) === 0),
    () =>
      other && cluster.ask({ kind: "retryHeld", job: other.number, first: 1, count: 1, key: null }),
    () => cluster.wait(oneOf([100, 2_000, 61_000])),
    () => (cluster.state = decodeState(encodeState(cluster.state))),
    ...Array.from({ length: 6 }, () => finish),
  ])();
}

/** Without faults, and with a cluster that is large enough, everything must end. */
function leaveAlone(cluster: WatchedCluster): void {
  cluster.setQueue({ runningMax: 0 }, false);
  cluster.host("large", 12);
  for (let i = 0; i < 200 && cluster.state.finished.size < cluster.state.jobs.size; i++) {
    for (const { job, task } of cluster.attempts()) cluster.end(job, 0, task);
    cluster.wait(i % 10 === 9 ? limits.heldTaskMs : 30_000);
  }
}

function expectReasons(cluster: WatchedCluster): void {
  for (const job of cluster.state.jobs.values()) {
    if (!job.gang || isEnded(job.tasks, 0)) continue;
    // At the end of a turn, nothing that could start is left.
    expect(cluster.why(job)).not.toMatch(/^$|is next|about to/);
    const failures = new Set(job.tasks.run?.failures.subarray(0, job.tasks.count) ?? [0]);
    expect([failures.size, attemptOf(job.tasks, 0)]).toEqual([1, job.gang.round]);
  }
}

test(`a random history of gangs ends, for each of ${seeds} seeds`, () => {
  for (let seed = 1; seed <= seeds; seed++) {
    const random = new Random(`${seed}`);
    const cluster = new WatchedCluster(assertState);
    try {
      cluster.hosts(2, 4);
      for (let step = 0; step < 200; step++) {
        act(cluster, random, step);
        expectReasons(cluster);
        if (step % 10 === 9) expect(digestOf(cluster.standby)).toBe(digestOf(cluster.state));
      }
      leaveAlone(cluster);
      for (const { ended, gang, tasks } of cluster.state.jobs.values()) {
        expect(ended).not.toBe("");
        if (gang) expect([0, tasks.count]).toContain(tasks.counts[taskState.succeeded]);
      }
      const { reserved, gangs } = cluster.state;
      expect([reserved.size, gangs.reserving, gangs.classes.size]).toEqual([0, 0, 0]);
    } catch (cause) {
      const jobs = [...cluster.state.jobs.values()].filter(({ ended }) => ended === "");
      const shown = jobs.map((job) => `${job.number} ${cluster.letters(job)}: ${cluster.why(job)}`);
      throw new Error(`seed ${seed}:\n${shown.join("\n")}`, { cause });
    }
  }
});
