// The types of hooks: their records in the state, their entries, and their notes for the timeline.

import type { JobId } from "../../protocol/ids.ts";
import type { HookEventType } from "../../protocol/model/hooks.ts";
import type { RecordedAlert } from "../alerts/alert.ts";

export interface HookSettings {
  readonly on: readonly HookEventType[];
  /** The names of the tasks whose jobs count. Empty means all. */
  readonly tasks: readonly string[];
  readonly target: HookTarget;
  /** The owner, in whose name the jobs are submitted. */
  readonly by: string;
}

export type HookTarget =
  | { readonly kind: "task"; readonly task: string }
  /** Both are sealed. */
  | { readonly kind: "webhook"; readonly url: string; readonly secret: string | null };

/** An event that fires a hook. It refers to nothing else in the state, so its job may retire or be deleted. */
export type Occurrence = { readonly type: HookEventType; readonly wall: number } & (
  | { readonly job: JobId; readonly task: string }
  | { readonly trouble: Omit<RecordedAlert, "facts"> }
);

/** `cause` is that of the ended job, if it has one. It seeds the keys of the hook's job, and is not part of its input. */
export type WaitingOccurrence = Occurrence & { readonly cause?: string };

export type HookCounts = Partial<Record<HookEventType, number>>;

export interface Hook {
  readonly name: string;
  settings: HookSettings;
  setWall: number;
  /** The reason for the pause, which may be empty. Null unless the hook is paused. */
  paused: string | null;
  /** The occurrences that have no job yet, oldest first. */
  readonly waiting: WaitingOccurrence[];
  /**
   * The counts of occurrences that did not fit in `waiting`. A webhook reports these counts. For a task, they are
   * occurrences that were lost below feature level 12.
   */
  more: HookCounts;
  /** No job is made before this cluster time. */
  nextTime: number;
  /** Why the last job could not be made. */
  refused: string | null;
  last: { readonly job: JobId; readonly wall: number } | null;
  /** All jobs that it has made. */
  jobs: number;
  /** Those that have failed since the last one that succeeded. */
  failures: number;
}

/** The only input of a hook's job. A slot recognizes it by its first field, and fetches the rest (C9). */
export interface HookInput {
  readonly skeinHook: string;
  readonly occurrences: readonly Occurrence[];
  /** Only a webhook has these. The id is that of its first job, so a retry by hand keeps it. */
  readonly id?: string;
  readonly counts?: HookCounts;
}

export type HookChange =
  | { readonly kind: "set"; readonly settings: HookSettings }
  | { readonly kind: "paused"; readonly reason: string }
  | { readonly kind: "resumed" | "removed" };

export interface HookChanged<Key> {
  readonly kind: "hookChanged";
  readonly v: 1;
  readonly name: string;
  readonly change: HookChange;
  readonly by: string;
  readonly key: Key | null;
}

/** Jobs have been created for a hook's oldest occurrences. Their entries precede this one in the same batch. */
export interface HookFired {
  readonly kind: "hookFired";
  readonly v: 1;
  readonly name: string;
  /** One job per occurrence, or for a webhook a single job that covers all pending occurrences. */
  readonly jobs: readonly JobId[];
  /** Why the next job could not be made. */
  readonly refused: string | null;
  readonly nextTime: number;
}

export type HookNote = { readonly name: string } &
  /** `by` is empty in a cluster that keeps no audit. */
  (
    | { readonly about: "hook.changed"; readonly change: HookChange; readonly by: string }
    | { readonly about: "hook.refused"; readonly why: string }
  );
