// The rows of a timeline, and the views that they are built from.

import type { JobView, TaskDetailView } from "../../../../../src/client/index.ts";
import type { StepsView, StepView, TryView } from "../../../../../src/protocol/apps/step-views.ts";
import type { Span } from "./time-scale.ts";

export type Attempt = TaskDetailView["attempts"][number];

export interface Flow {
  readonly job: Pick<JobView, "id" | "created" | "due" | "ended" | "after" | "retryOf">;
  readonly task: Pick<TaskDetailView, "task" | "state" | "attempts" | "asks" | "suspended">;
  readonly steps: StepsView;
  /** The job that undoes the task, once it is loaded. */
  readonly undo?: Pick<JobView, "created" | "ended"> | undefined;
  readonly now: number;
}

/** What time can be spent on. A moment that several rows cover counts for the first of their uses in this list. */
export const uses = [
  "step",
  "failure",
  "queue",
  "backoff",
  "held",
  "parked",
  "loss",
  "handOver",
  "delay",
  "blocked",
  "child",
  "event",
  "sleep",
  "running",
  "run",
] as const;
export type Use = (typeof uses)[number];

export interface Row extends Span {
  readonly key: string;
  /** An undo follows the task's end, and a change of version takes no time. */
  readonly kind: Use | "undo" | "version";
  readonly name: string;
  /** Undefined if it was not measured. The row then marks a moment. */
  readonly ms: number | undefined;
  readonly state?: string | undefined;
  /** It has not ended, so `to` is the present. */
  readonly isOpen?: boolean;
  /** A few words beside the name. */
  readonly note?: string | undefined;
  /** What a row that is not a call stands for. */
  readonly about?: string;
  readonly version?: string | undefined;
  readonly error?: TryView["error"];
  readonly step?: StepView;
  readonly attempt?: Attempt | undefined;
  /** The id of a child or an undo. */
  readonly job?: string | undefined;
}

export const isFailure = ({ kind, state }: Row): boolean =>
  kind === "failure" || state === "failed";

export const timeOf = (iso: string | null | undefined, otherwise: number): number =>
  iso ? Date.parse(iso) : otherwise;

/** Masters' clocks differ, so an end may have been recorded with an earlier time than its beginning. */
export function lasting(from: number, to: number): Span & { readonly ms: number } {
  return { from, to: Math.max(from, to), ms: Math.max(0, to - from) };
}

export const moment = (time: number) => ({ from: time, to: time, ms: undefined });
