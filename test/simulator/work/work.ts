// What a seed with work adds to its world: parents, a user who answers and sets rates, and the conditions for
// the end.

import type { QueueChange } from "../../../src/core/commands/queue.ts";
import { SimApi } from "../api.ts";
import { queueNames, type JobPlan } from "../plans.ts";
import type { Random } from "../random.ts";
import type { SimWorker } from "../worker.ts";
import type { World } from "../world.ts";
import { WorkChecker } from "./checker.ts";
import { drawRate, type WorkKnobs } from "./knobs.ts";
import { SimParent, type ParentOptions } from "./parent.ts";
import { withOptions } from "./plans.ts";

/** With a healthy connection, a worker knows within this time whether an attempt sleeps. */
const patienceMs = 8_000;

export class SimWork {
  readonly world: World;
  readonly random: Random;
  readonly knobs: WorkKnobs;
  readonly checker = new WorkChecker(this);
  /** How often each situation arose. A test fails if one never does. */
  readonly counts = {
    ...{ children: 0, claims: 0, sleeps: 0, orphans: 0, startedOver: 0, cannotWait: 0 },
    ...{ lateRequests: 0, asks: 0, answers: 0, unanswered: 0, replaced: 0, skipped: 0 },
    ...{ hooks: 0, ratedStarts: 0 },
  };
  readonly #api: SimApi;
  readonly #waiting = new Map<number, ((end: string) => void)[]>();
  /** Since when a worker has been wrong about whether an attempt sleeps. */
  #wrongSince = new Map<string, number>();
  #answers = 0;

  constructor(world: World, knobs: WorkKnobs) {
    this.world = world;
    this.random = world.random.work;
    this.knobs = knobs;
    this.#api = new SimApi(world, "operator");
    this.#keepActing();
    this.#watchSleepers();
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
      else if (random.chance(0.7)) this.#answer();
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

  #answer(): void {
    const { world, random } = this;
    const jobs = [...world.checker.shadow.jobs.values()].filter(({ flow }) => flow?.asking);
    if (jobs.length === 0) return;
    const { number: job, tasks } = random.pick(jobs);
    const first = random.chance(0.5) ? 0 : random.between(0, tasks.count - 1);
    const count = random.pick([1, tasks.count]);
    const key = { kind: "user", key: `answer ${++this.#answers}`, fingerprint: "" } as const;
    this.#api.insist(() => ({ kind: "answer", job, first, count, key }), ignore, ignore);
  }

  // ── lending on the workers ─────────────────────────────────────────────────────────────

  #watchSleepers(): void {
    const { timeline, workers } = this.world;
    timeline.after(1_000, "sleepers", () => {
      const wrong = workers.flatMap((worker) => this.#wrongOn(worker));
      this.#wrongSince = new Map(
        wrong.map((one) => [one, this.#wrongSince.get(one) ?? timeline.now]),
      );
      for (const [what, since] of this.#wrongSince) {
        this.world.check(timeline.now - since < patienceMs, `F5: ${what}`);
      }
      this.#watchSleepers();
    });
  }

  #wrongOn(worker: SimWorker): string[] {
    const { life, node } = worker;
    if (!life || !this.world.reachesJournal(worker)) return [];
    const sleepers = this.checker.flows.sleepers();
    return [...life.executor.slots].flatMap((slot) => {
      const { job, running } = slot;
      if (!running || !("isAsleep" in slot) || slot.running?.cancelCode !== undefined) return [];
      const name = `${job.number}/${running.task}`;
      if (slot.isAsleep === (sleepers.get(name)?.attempt === running.attempt)) return [];
      return [`${node} is not told that ${name} ${slot.isAsleep ? "has woken" : "sleeps"}`];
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
