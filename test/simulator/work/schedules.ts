// A user who sets, pauses and removes schedules, and the checks of their runs (C1 to C3). The leader's planner
// and its calendar are real, and the masters' wall clocks jump by up to an hour.

import type { Entry } from "../../../src/core/entry.ts";
import type { Request } from "../../../src/core/machine.ts";
import type {
  ScheduleChanged,
  ScheduleFired,
  Timing,
} from "../../../src/core/schedules/schedule.ts";
import { calendar } from "../../../src/master/controllers/schedules/calendar.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { overlaps } from "../../../src/protocol/model.ts";
import { ownTokenName } from "../../../src/protocol/model/cluster.ts";
import { exempt } from "../../exemptions.ts";
import { SimApi } from "../api.ts";
import { partInput } from "../clients.ts";
import { plainSpec } from "../plans.ts";
import type { SimWork } from "../world.ts";

type ScheduleCommand = Extract<Request, { kind: `${string}Schedule` }>;

const inputs = [{ n: 0, run: 2_500 }];
const timings: readonly Timing[] = [
  { kind: "every", everyMs: 2_000 },
  { kind: "every", everyMs: 7_000 },
  { kind: "cron", cron: "*/5 * * * * *", timezone: "UTC" },
];
/** The schedules go on for this long after the faults, to show that they still fire. */
const provingMs = 30_000;

/** What the journal has said about a schedule since it got its timing. */
interface Known {
  readonly timing: string;
  readonly everyMs: number;
  isPaused: boolean;
  /** The times that have come due. */
  readonly walls: Set<number>;
  /** No time after this one has come due or been passed over. */
  latestWall: number;
  /** The time of the last run, even if that had another timing. */
  lastRunWall: number;
}

export class SimSchedules {
  readonly #work: SimWork;
  readonly #api: SimApi;
  readonly #known = new Map<string, Known>();

  constructor(work: SimWork) {
    this.#work = work;
    this.#api = new SimApi(work.world, "operator");
    if (work.knobs.schedules.length > 0) this.#keepActing();
  }

  #keepActing(): void {
    const { world, random, knobs } = this.#work;
    world.timeline.after(8_000 * random.float(), "schedules", () => {
      if (!world.calm) this.#send(this.#draw(random.pick(knobs.schedules)));
      else if (world.timeline.now > world.knobs.faultsMs + provingMs) {
        for (const name of this.#known.keys())
          this.#send({ kind: "removeSchedule", name, ...owner });
      }
      this.#keepActing();
    });
  }

  #draw(name: string): ScheduleCommand {
    const { random } = this.#work;
    const known = this.#known.get(name);
    const request = { name, ...owner, calendar };
    if (known?.isPaused) return { kind: "pauseSchedule", ...request, paused: null };
    if (known && random.chance(0.2)) return { kind: "pauseSchedule", ...request, paused: "" };
    if (known && random.chance(0.1)) return { kind: "removeSchedule", ...request };
    // Most changes are deploys, which keep the timing.
    const old = timings.find((one) => JSON.stringify(one) === known?.timing);
    const settings = {
      timing: old && random.chance(0.8) ? old : random.pick(timings),
      missed: random.pick(["last", "none"] as const),
      overlap: random.pick([...overlaps, "allow"] as const),
      spec: { ...plainSpec, task: name, by: ownTokenName },
      input: partInput(inputs),
    };
    const fingerprint = JSON.stringify([settings.timing, settings.missed, settings.overlap]);
    return { kind: "setSchedule", ...request, settings: { ...settings, fingerprint } };
  }

  #send(request: ScheduleCommand): void {
    this.#api.call(
      () => request,
      () => {},
      () => {},
    );
  }

  // ── the journal ────────────────────────────────────────────────────────────────────────

  before(entry: Entry, batch: readonly Entry[]): void {
    const { world } = this.#work;
    if (entry.kind === "scheduleChanged") this.#changed(entry);
    else if (entry.kind === "scheduleFired") this.#fired(entry, batch);
    else if (entry.kind === "jobCreated" && entry.spec.scheduled) {
      const isFired = batch.some((one) => one.kind === "scheduleFired" && one.run === entry.id);
      world.check(isFired, `C1: job ${entry.job} is a run that its schedule does not know of`);
      world.submitted(entry.id, { spec: entry.spec, parts: [inputs], open: false, diesAfter: -1 });
    }
  }

  #changed({ name, change }: ScheduleChanged<unknown>): void {
    const { wall } = this.#work.world.checker.shadow;
    const known = this.#known.get(name);
    if (change.kind === "removed") return void this.#known.delete(name);
    if (change.kind === "set") {
      const { timing } = change.settings;
      if (known?.timing === JSON.stringify(timing)) return;
      const everyMs = timing.kind === "every" ? timing.everyMs : 5_000;
      const past = {
        isPaused: known?.isPaused ?? false,
        walls: new Set<number>(),
        latestWall: wall,
        lastRunWall: known?.lastRunWall ?? 0,
      };
      return void this.#known.set(name, { timing: JSON.stringify(timing), everyMs, ...past });
    }
    if (!known) return this.#work.world.fail(`C1: there is no schedule ${name} to change`);
    known.isPaused = change.kind === "paused";
    if (known.isPaused) return;
    const backMs = Math.max(known.latestWall, ...known.walls) - wall;
    known.latestWall = backMs > limits.scheduleStepBackMs ? wall : Math.max(known.latestWall, wall);
    if (exempt("clock set back", known.lastRunWall - wall <= limits.scheduleStepBackMs))
      known.latestWall = Math.max(known.latestWall, known.lastRunWall);
  }

  #fired({ name, wall, run }: ScheduleFired, batch: readonly Entry[]): void {
    const { world, counts } = this.#work;
    const now = world.checker.shadow.wall;
    const known = this.#known.get(name);
    const what = `schedule ${name} fires for ${wall} at ${now}`;
    if (!known || known.isPaused) return world.fail(`C1: ${what}, but it is paused or removed`);
    world.check(!known.walls.has(wall), `C1: ${what} a second time`);
    world.check(
      wall <= now && now - wall < known.everyMs,
      `C3: ${what}, which is not its last time`,
    );
    const [other = wall] = known.walls;
    world.check((wall - other) % known.everyMs === 0, `C2: ${what}, which is not one of its times`);
    const hasJob = batch.some(
      (one) => (one.kind === "jobCreated" || one.kind === "jobAdded") && one.id === run,
    );
    world.check(
      hasJob || (typeof run !== "string" && run.kind === "overlap"),
      `C1: ${what} without a job`,
    );
    if (wall - known.latestWall > known.everyMs) counts.missedRuns++;
    known.walls.add(wall);
    known.latestWall = now;
    known.lastRunWall = wall;
    counts[hasJob ? "runs" : "skippedRuns"]++;
  }

  /** The schedules that should have fired by the leader's clock. Call this when the faults are over. */
  overdue(): string[] {
    const wall = this.#work.world.leader?.life?.process.clock.wall() ?? 0;
    return [...this.#known]
      .filter(([, { isPaused, latestWall, everyMs }]) => !isPaused && wall > latestWall + everyMs)
      .map(([name, { latestWall }]) => `C1: schedule ${name} has not fired since ${latestWall}`);
  }

  get areRemoved(): boolean {
    return this.#known.size === 0;
  }
}

const owner = { by: ownTokenName, anyOwner: true, key: null };
