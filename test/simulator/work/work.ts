// What a seed with work adds to its world: parents, gangs, schedules, a user who retries held tasks and sets rates, and
// the conditions for the end.

import type { QueueChange } from "../../../src/core/jobs/queue.ts";
import { SimApi } from "../api.ts";
import { queueNames, type JobPlan } from "../plans.ts";
import type { Random } from "../random.ts";
import type { SimWorker } from "../worker.ts";
import type { World } from "../world.ts";
import { WorkChecker } from "./checker.ts";
import { SimGangs } from "./gangs.ts";
import { drawRate, type WorkKnobs } from "./knobs.ts";
import { SimParent, type ParentOptions } from "./parent.ts";
import { withOptions } from "./plans.ts";
import { SimSchedules } from "./schedules.ts";

/** Without faults, an order reaches its worker within this time, and a schedule that is due fires. */
const patienceMs = 8_000;

export class SimWork {
  readonly world: World;
  readonly random: Random;
  readonly knobs: WorkKnobs;
  readonly gangs = new SimGangs(this);
  readonly schedules: SimSchedules;
  readonly checker = new WorkChecker(this);
  /** How often each situation arose. A test fails if one never does. */
  readonly counts = {
    ...{ children: 0, claims: 0, sleeps: 0, orphans: 0, startedOver: 0, cannotWait: 0 },
    ...{ lateRequests: 0, holds: 0, manualRetries: 0, expiredHolds: 0, replaced: 0, skipped: 0 },
    ...{ hooks: 0, ratedStarts: 0, runs: 0, skippedRuns: 0, missedRuns: 0 },
    ...{ firstRounds: 0, laterRounds: 0, excusedRounds: 0, gangReservations: 0 },
  };
  /** The time that the workload itself has required: for rates, and for the attempts that were to succeed. */
  requiredMs = 0;
  readonly #api: SimApi;
  readonly #waiting = new Map<number, ((end: string) => void)[]>();
  /** When each thing that `#watch` finds was first seen. */
  #wrongSince = new Map<string, number>();
  #manualRetries = 0;

  constructor(world: World, knobs: WorkKnobs) {
    this.world = world;
    this.random = world.random.work;
    this.knobs = knobs;
    this.#api = new SimApi(world, "operator");
    this.schedules = new SimSchedules(this);
    this.#keepActing();
    this.#watch();
  }

  withOptions(plan: JobPlan): JobPlan {
    return withOptions(plan, this.knobs, this.random);
  }

  runParent(options: ParentOptions): void {
    void new SimParent(this, options);
  }

  whenEnded(job: number, done: (end: string) => void): void {
    const end = this.world.checker.jobs.get(job)?.ended ?? "";
    if (end === "") this.#waiting.set(job, [...(this.#waiting.get(job) ?? []), done]);
    else done(end);
  }

  jobEnded(job: number, end: string): void {
    for (const done of this.#waiting.get(job) ?? []) done(end);
    this.#waiting.delete(job);
  }

  // ── the user ───────────────────────────────────────────────────────────────────────────

  #keepActing(): void {
    const { world, random, knobs } = this;
    world.timeline.after(2 * knobs.userMs * random.float(), "user", () => {
      if (world.calm) this.#openQueues();
      else if (random.chance(0.7)) this.#retryHeld();
      else if (random.chance(knobs.rateShare)) {
        this.#setQueue(random.pick(queueNames), {
          rate: random.chance(0.8) ? drawRate(random) : null,
        });
      } else this.#setQueue(random.pick(queueNames), { queuedMax: random.pick([0, 0, 2]) });
      this.#keepActing();
    });
  }

  /** A full queue can keep a client from sending the part that its waiting tasks depend on. Rates stay. */
  #openQueues(): void {
    for (const { name, settings } of this.world.checker.shadow.queues.values()) {
      if (settings.queuedMax > 0) this.#setQueue(name, { queuedMax: 0 });
    }
  }

  #setQueue(name: string, settings: QueueChange): void {
    const more = { namespace: "default", by: "user", paused: null, pausedReason: "" };
    this.#api.call(() => ({ kind: "setQueue", name, settings, ...more }), ignore, ignore);
  }

  #retryHeld(): void {
    const { world, random } = this;
    const jobs = [...world.checker.shadow.jobs.values()].filter(({ flow }) => flow?.held);
    if (jobs.length === 0) return;
    const { number: job, tasks } = random.pick(jobs);
    const first = random.chance(0.5) ? 0 : random.between(0, tasks.count - 1);
    const count = random.pick([1, tasks.count]);
    const key = { kind: "user", key: `answer ${++this.#manualRetries}`, fingerprint: "" } as const;
    this.#api.insist(() => ({ kind: "retryHeld", job, first, count, key }), ignore, ignore);
  }

  // ── what must not last ─────────────────────────────────────────────────────────────────

  #watch(): void {
    const { timeline, workers } = this.world;
    timeline.after(1_000, "watches work", () => {
      const wrong = workers.flatMap((worker) => this.#wrongOn(worker));
      if (this.world.calm) wrong.push(...this.schedules.overdue());
      const since = (what: string) => this.#wrongSince.get(what) ?? timeline.now;
      for (const what of wrong) this.world.check(timeline.now - since(what) < patienceMs, what);
      this.#wrongSince = new Map(wrong.map((what) => [what, since(what)]));
      this.#watch();
    });
  }

  /** The orders that a worker with a healthy connection lacks. */
  #wrongOn(worker: SimWorker): string[] {
    const { life, node } = worker;
    if (!life || !this.world.reachesJournal(worker)) return [];
    const sleepers = this.checker.flows.sleepers();
    return [...life.executor.slots].flatMap((slot) => {
      if (!("isAsleep" in slot) || !slot.running || slot.running.cancelCode !== undefined)
        return [];
      const { task, attempt } = slot.running;
      const job = slot.job.number;
      const untold = `${node} is not told that ${job}/${task}#${attempt}`;
      if (this.gangs.isUnsuccessful({ job, task, attempt })) return [`R6: ${untold} must stop`];
      if (slot.isAsleep === (sleepers.get(`${job}/${task}`)?.attempt === attempt)) return [];
      return [`F5: ${untold} ${slot.isAsleep ? "has woken" : "sleeps"}`];
    });
  }

  // ── the end ────────────────────────────────────────────────────────────────────────────

  /** Call this after all work has ended, until it returns "". */
  settle(): string {
    const { jobs, keyPaces, asleep, unique, orphans } = this.world.checker.shadow;
    const parents = [...jobs.values()].filter(({ flow }) => flow?.families.size);
    const left = { parents: new Set(parents), keyPaces, asleep, unique, orphans };
    const [name] = Object.entries(left).find(([, { size }]) => size > 0) ?? [];
    return name === undefined ? "" : `${name} are left in the state`;
  }
}

function ignore(): void {}
