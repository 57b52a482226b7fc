// Random histories in which the features meet: children, gangs, asking, unique names, rates, saves, sending
// ahead and drains. The state is recounted along the way, and a standby must reach the same digest.

import { expect, test } from "vitest";
import { assertState, digestOf } from "../../../test/simulator/check-state.ts";
import { Random } from "../../../test/simulator/random.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons, type JobSpec } from "../../protocol/model.ts";
import { apply } from "../apply.ts";
import { lines } from "../cluster.fixture.ts";
import { attemptOf, bytesOfKind, workerOf } from "../columns.ts";
import { GangCluster } from "../gangs/gangs.fixture.ts";
import { present } from "../invariants.ts";
import { decide, openTurn, type AnswerOf, type Request } from "../machine.ts";
import { ownResult } from "./flow.ts";
import { isAsleep } from "./families.ts";
import { tasksOn } from "../on-worker.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job, State } from "../state.ts";
import { openBatch } from "../turn.ts";
import { command, needs } from "./flows.fixture.ts";

const seeds = Number(process.env["SKEIN_HISTORIES"] ?? 10);
const { error, finalError, drained } = endReasons;
const copyOf = (state: State) => decodeState(structuredClone(encodeState(state)));

class History extends GangCluster {
  readonly standby = copyOf(this.state);
  /** A busy leader decides further requests before it ends rounds, lets orphans go and places tasks. */
  isBusy = false;
  readonly #random: Random;

  constructor(seed: number) {
    super();
    this.standby.featureLevel = this.state.featureLevel;
    this.#random = new Random(`${seed}`);
  }

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = this.isBusy ? this.#decideOnly(request) : super.ask(request);
    if (this.entries.length > 0) openBatch(this.standby, this.state);
    for (const entry of this.entries) apply(this.standby, entry, []);
    return answer;
  }

  #decideOnly<R extends Request>(request: R): AnswerOf<R> {
    const turn = openTurn(this.state, this.state.term, this.time, 1_700_000_000_000 + this.time);
    this.entries = turn.entries;
    return decide(turn, request);
  }

  readonly below = (count: number) => Math.floor(this.#random.float() * count);
  readonly pick = <T>(items: readonly T[]) => items[this.below(items.length)];
  readonly oneOf = <T>(items: readonly T[]) => present(this.pick(items), "item");

  get open(): Job[] {
    return [...this.state.jobs.values()].filter(({ ended }) => ended === "");
  }

  attempts(): { job: Job; task: number }[] {
    const ranges = [...this.state.workers.values()].flatMap((one) => tasksOn(this.state, one));
    return ranges.flatMap(({ job, first, count }) =>
      Array.from({ length: count }, (_, i) => ({ job: this.job(job), task: first + i })),
    );
  }

  machine(id: string, incarnation: string): void {
    const amounts = { cpu: 2_000 + 1_000 * this.below(2), gpu: 2_000, memory: 4_000 };
    this.worker(id, amounts, { incarnation });
  }

  spec(): Partial<JobSpec> {
    const { below, oneOf } = this;
    const other = this.pick(this.open.slice(-4));
    const rate = below(2) === 0 && { rate: { count: 1, perMs: 1_000 } };
    const amounts = { cpu: oneOf([500, 1_000, 2_000]), ...(below(4) === 0 && { memory: 1_000 }) };
    const on = below(2) === 0 && ({ on: "ended" } as const);
    return {
      ...needs(below(6) === 0 ? { ...amounts, gpu: 1_000 } : amounts),
      ...(below(5) === 0 && command),
      ...(below(6) === 0 && { gang: true }),
      ...(below(8) === 0 && {
        unique: "u",
        overlap: oneOf(["follow", "replace", "skip"] as const),
      }),
      ...(below(3) === 0 && { queue: oneOf(["q", "r"]), priority: below(2) }),
      onFailure: oneOf(["continue", "stop", "ask"] as const),
      retry: {
        attempts: 1 + below(4),
        backoffMs: below(2) * 900,
        backoffMaxMs: 5_000,
        finalErrors: [],
      },
      timeouts: { queuedMs: oneOf([0, 0, 0, 0, 90_000]), runMs: 0, silenceMs: 0 },
      delayMs: oneOf([0, 0, 0, 3_000]),
      concurrency: below(6) === 0 ? { key: oneOf(["a", "b"]), limit: 2, ...rate } : null,
      after:
        other && below(6) === 0
          ? [{ job: other.id, mode: oneOf(["all", "each"] as const), ...on }]
          : [],
    };
  }

  /** What a running attempt may do. */
  actAs(job: Job, task: number): void {
    const { below, oneOf } = this;
    const from = { job: job.number, task, attempt: attemptOf(job.tasks, task) };
    const child = this.pick([...(job.flow?.families.get(task)?.children.keys() ?? [])]) ?? 0;
    const submit = () => {
      const how = { task, body: `${below(2)}`, waits: below(3) > 0, outlive: below(12) === 0 };
      this.tryChild(job, { ...how, spec: this.spec(), tasks: below(4), open: below(3) === 0 });
    };
    const finish = () => this.endWith(job, task, { micros: oneOf([10, 1_000, 1e6]) });
    const payloads = [oneOf(["b", "c"]).repeat(64)];
    oneOf([
      submit,
      submit,
      submit,
      finish,
      finish,
      () => this.end(job, error.code, task),
      () => this.end(job, oneOf([error, error, finalError, drained]).code, task),
      () => this.giveBack(job, task),
      () => this.ask({ kind: "wait", ...from, child }),
      () => this.ask({ kind: "resultsWait", worker: workerOf(job.tasks, task), attempts: [from] }),
      () => this.ask({ kind: "part", job: child, part: 0, input: lines(2 + below(2)), from }),
      () => this.ask({ kind: "close", job: child, parts: 1, from }),
      () => this.ask({ kind: "save", ...from, step: below(3), value: `${below(2)}`, payloads }),
    ])();
  }

  step(): void {
    const { below, pick, oneOf } = this;
    const all = this.attempts();
    const parents = all.filter(({ job, task }) => job.flow?.families.has(task));
    const one = pick(parents.length > 0 && below(2) === 0 ? parents : all);
    if (one && below(5) < 4) return this.actAs(one.job, one.task);
    const worker = pick([...this.state.workers.values()].filter(({ lostTime }) => lostTime === 0));
    const job = pick([...this.state.jobs.values()]);
    const drain = { kind: "drain", deadlineMs: 0, exit: false, undo: below(2) === 0 } as const;
    const rate = below(3) === 0 ? { count: 2, perMs: 1_000 } : null;
    oneOf([
      () => this.trySubmit({ tasks: oneOf([1, 2, 2, 20]), spec: this.spec() }),
      () => this.trySubmit({ tasks: 2, spec: this.spec() }),
      () => this.wait(oneOf([100, 2_000, 61_000])),
      () => this.wait(oneOf([1_000, 1_000, 1_000, limits.finishedMs, limits.heldTaskMs])),
      () => this.machine(`w${below(3)}`, `${this.state.index}`),
      () => worker && below(2) === 0 && this.lose(worker.number),
      () => worker && this.ask({ ...drain, worker: worker.number }),
      () => worker && job && this.report(worker.number, job, [{ task: 0, attempt: below(3) }]),
      () => job && below(2) === 0 && this.cancel(job),
      () => job && below(2) === 0 && this.ask({ kind: "cancelTask", job: job.number, task: 0 }),
      () => job && this.ask({ kind: "retryHeld", job: job.number, first: 0, count: 9, key: null }),
      () => job && this.ask({ kind: "freeResults", job: job.number, id: job.id }),
      () => this.setQueue({ runningMax: oneOf([0, 3, 4]), rate }, below(6) === 0),
      () => (this.state = copyOf(this.state)),
    ])();
  }

  /** Without faults, everything must end, although a sleeper does nothing until its children have ended. */
  leaveAlone(): void {
    this.setQueue({}, false);
    // A new machine could hide that tasks wait for each other, so only the lost ones are replaced.
    for (const { number, info, state } of [...this.state.workers.values()]) {
      if (state === "lost") this.machine(info.id, "last");
      this.ask({ kind: "drain", worker: number, deadlineMs: 0, exit: false, undo: true });
    }
    if (this.state.workers.size === 0) this.machine("w0", "last");
    const machines = this.state.workers.size;
    for (const job of this.open) {
      if (job.open || (job.gang && job.tasks.count > machines)) this.cancel(job);
    }
    for (let i = 0; i < 400 && this.open.length + this.attempts().length > 0; i++) {
      for (const { job, task } of this.attempts()) {
        const hasRun = job.flow?.families.get(task)?.waits.has(ownResult);
        if (hasRun || !isAsleep(job, task)) this.end(job, 0, task);
      }
      this.wait(i % 10 === 9 ? limits.heldTaskMs : 30_000);
    }
  }
}

test.each(Array.from({ length: seeds }, (_, i) => i + 1))("mixed history %i ends", (seed) => {
  const history = new History(seed);
  history.machine("w0", "first");
  for (let step = 0; step < 300; step++) {
    history.isBusy = step % 10 < 9 && history.below(2) === 0;
    history.step();
    if (step % 10 < 9) continue;
    assertState(history.state);
    expect(digestOf(history.standby)).toBe(digestOf(history.state));
  }
  history.leaveAlone();
  expect(history.open.map((job) => `${job.number}: ${history.why(job)}`)).toEqual([]);
  for (let i = 0; i < 9; i++) history.wait(2 * limits.archiveMs);
  const { jobs, keyPaces, payloads, bytes, kinds } = history.state;
  const kindBytes = [...kinds.unused].reduce((sum, kind) => sum + bytesOfKind(kind), 0);
  expect([jobs.size, keyPaces.size, payloads.size, bytes]).toEqual([0, 0, 0, kindBytes]);
});
