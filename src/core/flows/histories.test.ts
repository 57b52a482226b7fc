// Random trees of tasks, with keys, gpus, dying workers and restarts from snapshots. Whatever happens, the
// amounts add up, a snapshot has the same state, and all work ends once the faults stop.

import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons, taskState, type JobSpec } from "../../protocol/model.ts";
import { isLendable } from "../accounting.ts";
import { attemptOf, isTerminating, stateOf, workerOf } from "../columns.ts";
import { digest, renewDigestMemory } from "../digest.ts";
import { isAsleep } from "./families.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job, State } from "../state.ts";
import { attempts, FlowCluster, needs } from "./flows.fixture.ts";

const digestOf = (state: State) => digest(state, renewDigestMemory(state));

class History {
  readonly cluster = new FlowCluster();
  /** The attempts that have submitted their children. */
  readonly #begun = new Set<string>();
  #seed: number;
  #workers = 0;

  constructor(seed: number) {
    this.#seed = seed;
    for (let i = this.below(2); i >= 0; i--) this.#join();
    this.cluster.setQueue({ runningMax: this.below(3) });
    for (let i = 0; i < 4; i++)
      this.cluster.submit({ tasks: 1 + this.below(5), spec: this.#spec() });
  }

  below(most: number): number {
    this.#seed = (Math.imul(this.#seed, 1_664_525) + 1_013_904_223) >>> 0;
    return (this.#seed >>> 8) % most;
  }

  #join(): void {
    this.cluster.join(`w${++this.#workers}`, { cpu: 2_000, gpu: 1_000, memory: 4_000 });
  }

  #spec(): Partial<JobSpec> {
    const amounts = { cpu: 1_000 + 1_000 * this.below(2), memory: 500 * this.below(3) };
    return {
      ...attempts(2),
      ...needs(this.below(4) === 0 ? { ...amounts, gpu: 1_000 } : amounts),
      priority: this.below(3),
      concurrency: this.below(5) === 0 ? { key: `k${this.below(2)}`, limit: 1 } : null,
    };
  }

  /** The attempts that hold amounts. */
  get attempts(): (readonly [Job, number])[] {
    return [...this.cluster.state.jobs.values()].flatMap((job) =>
      Array.from({ length: job.tasks.count }, (_, task) => [job, task] as const).filter(
        ([, task]) =>
          stateOf(job.tasks, task) === taskState.assigned || isTerminating(job.tasks, task),
      ),
    );
  }

  /** Lets one attempt that is awake act. Returns false if there is none. */
  step(): boolean {
    const awake = this.attempts.filter(([job, task]) => !isAsleep(job, task));
    const [job, task] = awake[this.below(awake.length || 1)] ?? [];
    if (!job || task === undefined) return false;
    const name = `${job.number}/${task}/${attemptOf(job.tasks, task)}`;
    if (isTerminating(job.tasks, task) || this.#begun.has(name) || job.spec.childOf?.depth === 3) {
      this.cluster.end(job, this.below(8) === 0 ? endReasons.error.code : 0, task);
      return true;
    }
    this.#begun.add(name);
    for (let i = this.below(3); i > 0; i--) {
      const waits = this.below(5) > 0;
      this.cluster.tryChild(job, { task, body: `${i}`, waits, spec: this.#spec(), tasks: i });
    }
    return true;
  }

  fault(): void {
    const { cluster } = this;
    const all = this.attempts;
    const [job, task] = all[this.below(all.length || 1)] ?? [undefined, 0];
    const kind = this.below(5);
    if (kind === 0) cluster.state = decodeState(structuredClone(encodeState(cluster.state)));
    else if (kind === 1 || !job) cluster.wait(limits.reserveAfterMs);
    else if (kind === 2) cluster.end(job, endReasons.runTimeout.code, task);
    else if (kind === 3) cluster.ask({ kind: "cancelTask", job: job.number, task });
    else {
      cluster.lose(workerOf(job.tasks, task));
      this.#join();
    }
  }

  check(): void {
    const sums = new Map<string, number>();
    for (const [job, task] of this.attempts) {
      for (const [name, amount] of job.amounts) {
        const key = `${workerOf(job.tasks, task)} ${name}`;
        if (!isAsleep(job, task) || !isLendable(name)) sums.set(key, (sums.get(key) ?? 0) + amount);
      }
    }
    for (const { number, used } of this.cluster.state.workers.values()) {
      for (const [name, amount] of used) expect(amount).toBe(sums.get(`${number} ${name}`) ?? 0);
      expect(used.get("gpu") ?? 0).toBeLessThanOrEqual(1_000);
    }
  }
}

test.each(Array.from({ length: 60 }, (_, i) => i + 1))("history %i ends", (seed) => {
  const history = new History(seed * 7_919);
  const { cluster } = history;
  for (let i = 0; i < 150; i++) {
    if (history.below(6) === 0) history.fault();
    else history.step();
    history.check();
  }
  const copy = decodeState(structuredClone(encodeState(cluster.state)));
  expect([digestOf(copy), copy.asleep]).toEqual([digestOf(cluster.state), cluster.state.asleep]);
  while (history.step());
  const { jobs, asleep, orphans } = cluster.state;
  const stuck = [...jobs.values()].filter(({ ended }) => ended === "");
  expect([stuck.map((job) => cluster.why(job)), asleep.size, orphans.size]).toEqual([[], 0, 0]);
  for (let i = 0; i < 9; i++) cluster.wait(2 * limits.finishedMs);
  expect(jobs.size).toBe(0);
});
