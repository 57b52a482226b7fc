// The state of apps: their versions, and the definition that each task name resolves to (U1).

import type { AppCode, Concurrency, Timeouts } from "../../protocol/model.ts";
import { declaredVersion, type ManifestTask } from "../../protocol/model/apps.ts";

export interface App {
  readonly name: string;
  /** By their names, in the order they were first seen. */
  readonly versions: Map<string, AppVersion>;
  current: string;
}

export interface AppVersion extends NewVersion {
  readonly seenTime: number;
  readonly seenWall: number;
  /** When its last worker left, or 0 while it has one. */
  leftWall: number;
  /** Read it with `rankOf`. Absent if the version was first seen below feature level 9. */
  readonly rank?: number;
  /** The cluster time of the last change of one of its serving workers (see fallback.ts). */
  servedTime?: number;
  /** The highest rank of the jobs that have fallen back to it. */
  warnedRank?: number;
  /** The names of the tasks for which it has recorded steps. */
  tasksWithSteps?: readonly string[];
  /** Set once a hosted worker has run it. */
  isHosted?: true;
  /** Derived: the tasks by their names. A task's undo is offered as another task (Q17). */
  readonly byName: ReadonlyMap<string, ManifestTask>;
  /** Derived: the number of tasks, without their undos. */
  readonly exported: number;
}

export interface NewVersion {
  /** It is `announced`, with a suffix if a version with other tasks had that name already. */
  readonly name: string;
  readonly announced: string;
  /** The JSON of the manifest's tasks. */
  readonly tasks: string;
}

/** The current definition of a task name. It is replaced whenever an app changes. */
export interface Definition {
  readonly app: App;
  readonly version: AppVersion;
  readonly task: ManifestTask;
  /**
   * Its version is current, live or declared, or its app `hasHosted`. Otherwise the definition applies only to existing
   * jobs.
   */
  readonly isOffered: boolean;
  /** The lowest rank among the live versions that have this name, or Infinity. */
  oldestLiveRank: number;
  /** Only a leader fills it in: ordered key → the earlier jobs that would have had it, oldest first (F17). */
  unkeyed?: Map<string, number[]>;
  /** Only a leader fills it in (see former-keys.ts). */
  formerPrefixes?: readonly FormerPrefix[];
  /** By fixed concurrency key: what the deployed tasks of its app declare for it. */
  readonly fixedKeys: ReadonlyMap<string, readonly Concurrency[]>;
  /** All jobs without options share these objects, so that their kind is found quickly. */
  readonly code: AppCode;
  readonly timeouts: Timeouts;
}

/** The prefix that a task's key from the input had in another version. */
export interface FormerPrefix {
  readonly task: string;
  readonly prefix: string;
}

/** Says which versions of an app are kept, live and current. An app without versions is removed. */
export interface AppSet {
  readonly kind: "appSet";
  readonly v: 1;
  readonly app: string;
  readonly added: NewVersion | null;
  readonly dropped: readonly string[];
  readonly live: readonly string[];
  readonly current: string;
}

/** A pass that moves a task's ready jobs into the classes for another oldest live rank (see regrouping.ts). */
export interface Regrouping {
  readonly from: number;
  readonly to: number;
  /** The jobs up to this number are classed by `to`, and later ones by `from`. */
  through: number;
}

/** The task's regrouping advances by this many jobs, or ends if fewer are left. */
export interface PinsRegrouped {
  readonly kind: "pinsRegrouped";
  readonly v: 1;
  readonly task: string;
  readonly count: number;
}

export type AppNote = CurrentNote | WorkerNote | FallbackNote;

/** Jobs with steps have begun to resume on `version`, which is older than their own. */
interface FallbackNote {
  readonly about: "app.changed";
  readonly app: string;
  readonly version: string;
  /** The first such job, and its own version in words. */
  readonly job: number;
  readonly from: string;
}

/** A worker has taken up a version. */
interface WorkerNote {
  readonly about: "app.changed";
  readonly app: string;
  readonly version: string;
  readonly worker: string;
}

interface CurrentNote {
  readonly about: "app.changed";
  readonly app: string;
  /** The version that is current now. */
  readonly version: string;
  /** Empty for an app's first version. */
  readonly before: string;
  /** The version has not been seen before. */
  readonly isNew: boolean;
  readonly tasks: number;
}

export function isLive({ leftWall }: AppVersion): boolean {
  return leftWall === 0;
}

/** Whether this version holds the declared tasks, which no worker has offered yet (see declare.ts). */
export function isDeclared({ name }: AppVersion): boolean {
  return name === declaredVersion;
}

/**
 * Whether a hosted worker has run a kept version. The processes of such an app may handle different tasks, so a version
 * without workers is not known to be obsolete, and its task names still accept jobs (U10).
 */
export function hasHosted({ versions }: App): boolean {
  return [...versions.values()].some(({ isHosted }) => isHosted);
}
