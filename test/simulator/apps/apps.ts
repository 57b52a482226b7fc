// What a seed with an app adds to its world: producers, a user who deploys and sets hooks, and the conditions for
// the end.

import type { HookChange, HookSettings } from "../../../src/core/hooks/hook.ts";
import { asError } from "../../../src/lib/as-error.ts";
import type { Manifest } from "../../../src/protocol/model/apps.ts";
import { ownTokenName } from "../../../src/protocol/model/cluster.ts";
import { SimApi } from "../api.ts";
import type { Random } from "../random.ts";
import type { World } from "../world.ts";
import { AppChecker } from "./checker.ts";
import { SimErasures } from "./erasures.ts";
import { SimFlow, type FlowOptions } from "./flow.ts";
import {
  cappedVersions,
  hasTask,
  limitVersions,
  topicVersions,
  undoVersions,
  versions,
} from "./knobs.ts";
import { SimProducer } from "./producer.ts";
import { SimRooms } from "./rooms.ts";
import { SimTopics } from "./topics.ts";
import { SimUndos } from "./undos.ts";
import { present } from "../../../src/core/invariants.ts";
import { endReasons } from "../../../src/protocol/model.ts";
import { refusal } from "../../../src/core/parking/parking.fixture.ts";
import { SimLimits } from "./call-limits.ts";

const by = ownTokenName;
const target = { kind: "task", task: "refund" } as const;
const hooks: readonly (readonly [string, HookSettings])[] = [
  ["failures", { on: ["job.failed", "job.cancelled"], tasks: [], target, by }],
  ["receipts", { on: ["job.succeeded"], tasks: ["mail", "refund"], target, by }],
];

export class SimApps {
  readonly world: World;
  readonly random: Random;
  readonly checker = new AppChecker(this);
  /** By worker, the version whose files are on its disk. Some workers have no app. */
  readonly installed = new Map<string, Manifest>();
  /** The ids of each task, and the tenants. "" stands for jobs without one. */
  readonly idsMax: number;
  readonly tenants: readonly string[];
  /** A master has answered from an archive that has skipped batches, which ends some promises. */
  hasReadGap = false;
  /** How often each situation arose. A test fails if one never does. */
  readonly counts = {
    ...{ resends: 0, lateCopies: 0, repeatedIds: 0, archivedIds: 0, reusedIds: 0, retries: 0 },
    ...{ changes: 0, deletions: 0, acceptedEvents: 0, duplicateEvents: 0, lateEvents: 0 },
    ...{ replayedSteps: 0, copiedSteps: 0, lateSteps: 0, timeouts: 0, invokes: 0, suspensions: 0 },
    ...{ lateSuspensions: 0, retriesLater: 0, pausedKeys: 0, tenantStarts: 0, hookJobs: 0 },
    reloads: 0,
    ...{ takenIds: 0, endedResends: 0, refusals: 0, trials: 0, releases: 0 },
  };
  /** Only the seeds with `reuseId` draw for it, so the others keep their course. */
  reusesIds = false;
  usesOrderedKeys = false;
  rooms: SimRooms | undefined;
  erasures: SimErasures | undefined;
  #hasRefusals = false;
  readonly versions: readonly Manifest[];
  readonly undos: SimUndos | undefined;
  readonly topics: SimTopics | undefined;
  readonly limits: SimLimits | undefined;
  readonly #producers: readonly SimProducer[];
  readonly #api: SimApi;

  constructor(world: World, hasUndos: boolean, hasTopics = false, hasLimits = false) {
    this.world = world;
    const isCapped = world.levelCap !== undefined;
    const newer = hasLimits ? limitVersions : hasTopics ? topicVersions : undefined;
    if (newer) this.versions = isCapped ? cappedVersions(newer) : newer;
    else this.versions = hasUndos ? undoVersions : versions;
    this.limits = hasLimits && !isCapped ? new SimLimits(this) : undefined;
    this.topics = hasTopics ? new SimTopics(this) : undefined;
    this.undos = hasUndos ? new SimUndos(this) : undefined;
    const random = (this.random = world.random.apps);
    this.idsMax = random.pick([1, 3, 10]);
    this.tenants = random.pick([[""], ["", "a", "b"], ["a", "a", "a", "b", "c"]]);
    this.#api = new SimApi(world, "operator");
    this.#producers = ["shop1", "shop2"].map((name) => new SimProducer(this, name));
    for (const [i, { plan }] of world.workers.entries())
      if (i === 0 || random.chance(0.8)) this.#install(plan.id, 0);
    this.#repeat(random.pick([300, 800]), () => world.calm || random.pick(this.#producers).act());
    this.#repeat(
      random.pick(hasTopics ? [2_000, 6_000] : [8_000, 40_000]),
      () => world.calm || this.#deploy(),
    );
    this.#repeat(2_000, () => (world.calm ? this.#helpOn() : this.#changeHook()));
    if (hasUndos) this.#repeat(random.pick([500, 2_000]), () => this.undos?.act());
    if (hasTopics) this.#repeat(random.pick([300, 800]), () => world.calm || this.topics?.act());
  }

  #install(worker: string, place: number): void {
    this.installed.set(worker, present(this.versions.at(place), "a version"));
  }

  /** Nobody awaits a request or an attempt, so what it throws would be lost. */
  watch(work: Promise<unknown>): void {
    work.catch((error: unknown) => void (this.world.failure ??= asError(error)));
  }

  /** `loaded` is the version that the attempt's slot has loaded. */
  runFlow(loaded: Manifest | undefined, options: FlowOptions): void {
    const { number, task } = options.given.job;
    const has = loaded !== undefined && hasTask(loaded, task);
    this.world.check(has, `W14: job ${number} starts in a slot without the task ${task}`);
    const input = this.undos?.began(options) ?? options.input;
    const refuse = () => options.done(endReasons.parked.code, JSON.stringify(refusal));
    if (this.#refuses())
      return void options.process.clock.after(1, () => void (options.isRunning() && refuse()));
    // A refusal may also come after steps, and while waits are open.
    const done: FlowOptions["done"] = (code, value) =>
      code === endReasons.suspended.code && this.#refuses() ? refuse() : options.done(code, value);
    this.watch(new SimFlow(this, { ...options, input, done }).run());
  }

  #refuses(): boolean {
    return this.#hasRefusals && !this.world.calm && this.random.chance(0.15);
  }

  beginRefusals(): void {
    this.#hasRefusals = true;
    this.#repeat(3_000, () => {
      for (const jobs of this.world.checker.shadow.parking.byName.values()) {
        for (const { number: job } of jobs) {
          if (!this.world.calm && this.random.chance(0.7)) continue;
          this.#api.call(() => ({ kind: "releaseParked", job, first: 0 }) as const, ignore, ignore);
        }
      }
    });
  }

  beginErasures(): void {
    const erasures = (this.erasures = new SimErasures(this));
    this.#repeat(4_000, () => erasures.act());
  }

  beginWaitsForRoom(): void {
    const rooms = (this.rooms = new SimRooms(this));
    this.#repeat(1_500, () => this.world.calm || rooms.changeLimits());
  }

  // ── the user ───────────────────────────────────────────────────────────────────────────

  burst(count: number): void {
    this.#producers[0]?.burst(count);
  }

  #repeat(meanMs: number, act: () => unknown): void {
    this.world.timeline.after(2 * meanMs * this.random.float(), "user of the app", () => {
      act();
      this.#repeat(meanMs, act);
    });
  }

  /** The workers get the new files one after another. Each reloads them, or is restarted. */
  #deploy(): void {
    const { world, random } = this;
    const next = random.pick(this.versions);
    for (const id of this.installed.keys()) {
      world.timeline.after(random.float() * 6_000, "deploy", () => {
        if (world.calm) return;
        world.timeline.trace(`${id} gets ${next.version}`);
        this.installed.set(id, next);
        if (world.knobs.profile === "everything" && random.chance(0.3)) world.killWorker(id);
      });
    }
  }

  #changeHook(): void {
    const [name, settings] = this.random.pick(hooks);
    const set = { kind: "set", settings } as const;
    const others = [
      { kind: "paused", reason: "" },
      { kind: "resumed" },
      { kind: "removed" },
    ] as const;
    this.#askHook(name, this.random.chance(0.7) ? set : this.random.pick(others));
  }

  #askHook(name: string, change: HookChange): void {
    const request = { kind: "changeHook", name, change, by, anyOwner: true, key: null } as const;
    this.#api.call(() => request, ignore, ignore);
  }

  /** After the faults, every name is offered, no hook is paused, and every event that a job waits for is sent. */
  #helpOn(): void {
    const { shadow } = this.world.checker;
    for (const id of this.installed.keys()) this.#install(id, -1);
    for (const { name, paused } of shadow.hooks.values())
      if (paused !== null) this.#askHook(name, { kind: "resumed" });
    const producer = this.random.pick(this.#producers);
    for (const [job, ref] of this.checker.ids.refs) {
      const live = shadow.jobs.get(job);
      if (live?.ended !== "") continue;
      if (live.wakeTime > shadow.time + 60_000) producer.runNow(ref);
      for (const name of this.checker.steps.awaited(job))
        if (name !== "never") producer.send(ref, name);
    }
    for (const job of this.checker.ids.nameless) {
      const live = shadow.jobs.get(job);
      if (live?.ended !== "") continue;
      for (const name of this.checker.steps.awaited(job))
        if (name !== "never") producer.send({ job: live.id }, name);
    }
  }

  // ── the end ────────────────────────────────────────────────────────────────────────────

  /** What has not settled yet. */
  unsettled(): string[] {
    const owed = [...this.checker.owed].filter(([, { size }]) => size > 0);
    return [
      ...(this.#producers.some(({ busy }) => busy > 0) ? ["a producer waits"] : []),
      ...owed.map(([name, [first]]) => `the hook ${name} has no job for ${first}`),
      ...[...this.world.checker.shadow.deleting].map((job) => `job ${job} is being deleted`),
      ...(this.undos?.unsettled() ?? []),
      ...(this.topics?.unsettled() ?? []),
      ...(this.erasures?.unsettled() ?? []),
    ];
  }

  /** An archive holds exactly the jobs that are not deleted, even if its master was killed in between. */
  async finalChecks(): Promise<void> {
    const { masters, checker } = this.world;
    for (const { id, disk } of masters.filter((master) => !master.disk.archive.lacks)) {
      for (const job of checker.jobs.keys()) {
        const isKept = (await disk.archive.readable().job(job)).length > 0;
        const what = `A9: the archive of ${id} ${isKept ? "keeps the deleted" : "lacks"} job ${job}`;
        this.world.check(isKept !== this.checker.ids.deleted.has(job), what);
      }
    }
  }
}

function ignore(): void {}
