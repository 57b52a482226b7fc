// The types of schedules: their records in the state, their entries, and their notes for the timeline.

import type { StoredField } from "../../protocol/apps/input-keys.ts";
import type { JobId, PayloadHash } from "../../protocol/ids.ts";
import type { EndState, JobSpec, Overlap } from "../../protocol/model.ts";
import type { GivenOptions } from "../../protocol/model/apps.ts";

export type Timing =
  | { readonly kind: "cron"; readonly cron: string; readonly timezone: string }
  | { readonly kind: "every"; readonly everyMs: number };

/** When a schedule begins and ends. Both times count, and 0 means that there is no such bound. */
export interface Bounds {
  readonly startWall: number;
  readonly endWall: number;
  readonly runsMax: number;
}

/** What a user sets: when to run, and what to submit. Its owner is `spec.by`. */
export interface ScheduleSettings {
  readonly timing: Timing;
  readonly bounds?: Bounds;
  readonly missed: "last" | "none";
  readonly overlap: Overlap | "allow";
  readonly spec: JobSpec;
  /**
   * Set for a named task. Each run builds its spec from these options, and `spec` only shows the result at the time
   * when the schedule was set.
   */
  readonly given?: GivenOptions;
  /** The inputs of each run, as one part. */
  readonly input: {
    readonly bytes: Uint8Array;
    readonly count: number;
    readonly sum: number;
    readonly payloads: readonly PayloadHash[];
    /** Since level 10: the fields of its stored inputs that the keys of `spec` come from. */
    readonly storedFields?: readonly StoredField[] | undefined;
  };
  /** A hash of all of the above. */
  readonly fingerprint: string;
  /** Since level 9: the app's own name for the schedule, if the stored one has the app's prefix (app-names.ts). */
  readonly declared?: string;
}

/** Records are replaced and never changed, so a reader may keep one. `…Wall` is a wall-clock time. */
export interface Schedule {
  readonly name: string;
  readonly settings: ScheduleSettings;
  /** The estimated memory use. */
  readonly bytes: number;
  readonly setWall: number;
  /** The reason for the pause, which may be empty. Null unless the schedule is paused. */
  readonly paused: string | null;
  /** The time that the schedule waits for. An interval counts from here, also after a pause. */
  readonly nextWall: number;
  /** When `nextWall` was computed. A clock that is far behind this has stepped back. */
  readonly plannedWall: number;
  /** The last time that has come due, or 0. */
  readonly dueWall: number;
  /** Since level 12: the times that have come due (past-times.ts). */
  readonly past?: readonly PastSpan[];
  /** Since level 9: how often a step of the clock has made it plan a time that had already come due. */
  readonly rewinds?: number;
  readonly last: Run | null;
  /** Only with `bounds.runsMax`: the times that have made a job. */
  readonly runs?: number;
  /** The runs that have failed since the last one that succeeded. */
  readonly failures: number;
  /** Null once a later run has started. */
  readonly skipped: Skip | null;
  /** Absent unless the schedule has come due since a run last finished (see progress.ts). */
  readonly outstanding?: Outstanding;
  /** Absent until a run has finished. */
  readonly longestRun?: { readonly ms: number; readonly endedTime: number };
}

/** Consecutive times of a schedule. Both ends count. */
export interface PastSpan {
  readonly fromWall: number;
  readonly toWall: number;
  /** The time that would continue the span. */
  readonly nextWall: number;
}

export interface Outstanding {
  /** How often the schedule has come due, and the cluster time at which it first did. */
  readonly times: number;
  readonly sinceTime: number;
  /** The run of that first time, if it had one. */
  readonly job: JobId | null;
  /** Since level 11: the runs that have timed out meanwhile. */
  readonly timeouts?: number;
}

export interface Run {
  readonly job: JobId;
  /** The time for which the run was scheduled. */
  readonly wall: number;
  readonly ended: "" | EndState;
}

export interface Skip {
  readonly wall: number;
  /** `late` and `overlap` are what the settings ask for. `refused` needs somebody's attention. */
  readonly kind: "late" | "overlap" | "refused";
  /** One sentence. */
  readonly why: string;
}

export type ScheduleChange =
  | {
      readonly kind: "set";
      readonly settings: ScheduleSettings;
      /** Those of the input's payloads that workers keep. */
      readonly blobs: readonly PayloadHash[];
      readonly bytes: number;
      readonly nextWall: number;
    }
  | { readonly kind: "paused"; readonly reason: string }
  /** The leader replans after its clock has stepped back. */
  | { readonly kind: "resumed" | "replanned"; readonly nextWall: number }
  /** Somebody has asked for a run. */
  | { readonly kind: "ran"; readonly job: JobId; readonly wall: number }
  | { readonly kind: "removed" };

export interface ScheduleChanged<Key> {
  readonly kind: "scheduleChanged";
  readonly v: 1;
  readonly name: string;
  readonly change: ScheduleChange;
  /** Empty if the leader made the change by itself. */
  readonly by: string;
  readonly key: Key | null;
}

/** A schedule has come due. The entry that creates the run's job precedes this entry in the same batch. */
export interface ScheduleFired {
  readonly kind: "scheduleFired";
  readonly v: 1 | 2;
  readonly name: string;
  /** The latest time that has come. The schedule may have waited for an earlier one, which is then missed. */
  readonly wall: number;
  readonly nextWall: number;
  /** The run's job, or why there is none. */
  readonly run: JobId | Omit<Skip, "wall">;
  /** From version 2: the schedule's spans, including `wall`. */
  readonly past?: readonly PastSpan[];
}

export type ScheduleNote = { readonly name: string } & (
  | {
      readonly about: "schedule.changed";
      readonly change: ScheduleChange;
      /** Empty if nobody asked, and in a cluster that keeps no audit. */
      readonly by: string;
    }
  | { readonly about: "schedule.skipped"; readonly skip: Skip }
  /** The times from `fromWall` to before `wall` have passed without a run. */
  | { readonly about: "schedule.missed"; readonly fromWall: number; readonly wall: number }
);
