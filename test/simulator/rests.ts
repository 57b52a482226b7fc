// The seeds whose workers rest (W19). It checks that an attempt that has been taken back never runs on its worker, and
// that the leader does not take a rest for silence.

import { attemptOf } from "../../src/core/columns.ts";
import type { Entry } from "../../src/core/entry.ts";
import { limits } from "../../src/protocol/limits.ts";
import type { MasterMessage } from "../../src/protocol/messages.ts";
import type { Knobs } from "./knobs.ts";
import type { WorkerLife } from "./worker.ts";
import type { World } from "./world.ts";

/** From this seed on, seeds with hosted workers favor long rests. */
export const firstRestSeed = 8_500_001;

/** Workers also rest in the last fifth of every 100,000 seeds, so that rests meet all workloads. */
export function hasRests(seed: number): boolean {
  return seed >= firstRestSeed || seed % 100_000 > 80_000;
}

/** Only a lone master lets its workers rest for longer than a ping. Spare workers are idle more often. */
export function withRests(knobs: Knobs, seed: number): Knobs {
  const isAlone = seed % 4 !== 0 && !knobs.damage && !knobs.corruption;
  return { ...knobs, workers: knobs.workers + 2, masters: isAlone ? 1 : knobs.masters };
}

export class SimRests {
  readonly #world: World;
  /** The attempts that are no longer assigned although they have not started, by `keyOf`. */
  readonly #unassigned = new Set<string>();

  constructor(world: World) {
    this.#world = world;
  }

  before(entry: Entry): void {
    const world = this.#world;
    if (entry.kind === "workerChanged" && entry.state === "suspect")
      world.check(world.knobs.profile !== "quiet", "W19: a worker is suspect without any fault");
    if (entry.kind !== "unassigned") return;
    const { jobs, workers } = world.checker.shadow;
    const job = jobs.get(entry.job);
    const { incarnation } = workers.get(entry.worker)?.info ?? {};
    const life = world.workers.find((one) => one.life?.incarnation === incarnation)?.life;
    if (!job || !life) return;
    for (let task = entry.first; task < entry.first + entry.count; task++) {
      const attempt = attemptOf(job.tasks, task);
      this.#unassigned.add(keyOf(life, job.number, task, attempt));
      this.#check(life, job.number, task, attempt);
    }
  }

  /** The worker is about to respond to `rest` or `wake`. Random faults would rarely delay that. */
  responds(node: string, master: string, messages: readonly MasterMessage[]): void {
    const { calm, knobs, network, random } = this.#world;
    const odds = messages.some(({ kind }) => kind === "wake") ? 0.5 : 0.2;
    if (calm || knobs.profile !== "everything" || !random.faults.chance(odds)) return;
    network.between(node, master).block(node, random.faults.between(1, 3 * limits.wakeMs));
  }

  received(life: WorkerLife, messages: readonly MasterMessage[]): void {
    const ranges = messages.flatMap((message) => (message.kind === "start" ? message.ranges : []));
    for (const { job, first, count, attempt } of ranges)
      for (let task = first; task < first + count; task++) this.#check(life, job, task, attempt);
  }

  #check(life: WorkerLife, job: number, task: number, attempt: number): void {
    const key = keyOf(life, job, task, attempt);
    if (!this.#unassigned.has(key) || this.#world.checker.isRewound) return;
    const id = this.#world.checker.jobs.get(job)?.id ?? "";
    const holds = life.agent.attempts.holds(id, task, attempt);
    this.#world.check(!holds, `W19: ${life.node} holds ${key}, which was taken back`);
  }
}

function keyOf({ incarnation }: WorkerLife, job: number, task: number, attempt: number): string {
  return `${job}/${task}#${attempt} of ${incarnation}`;
}
