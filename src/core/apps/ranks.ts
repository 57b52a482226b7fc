// Orders the versions of apps (U11).
//
// New code can allow for the steps of old jobs, but old code cannot allow for those of new ones. So "newer" must follow
// the age of the code, and not the order of deploys: a version's rank is the cluster time at which its name was first
// seen. A rollback, or an old instance that restarts during a rollout, returns with its old rank. A job stores only
// the rank, which stays comparable when its version is dropped or its task moves to another app.
//
// pins.ts gives jobs their ranks, and fallback.ts decides which versions they may use.

import { undoneName } from "../../protocol/apps/undos.ts";
import type { Job, State, Worker } from "../state.ts";
import type { App, AppVersion } from "./app.ts";

/** The processes of one release may handle different tasks, so all manifests with one name share a rank. */
export function rankOfNew({ apps, time }: State, app: App, announced: string): number {
  const same = firstNamed(app, announced);
  if (same) return rankOf(app, same);
  const all = [...apps.values()].flatMap(({ versions }) => [...versions.values()]);
  return all.reduce((least, one) => Math.max(least, (one.rank ?? one.seenTime) + 1), time || 1);
}

export function rankOf(app: App, version: AppVersion): number {
  return version.rank ?? (firstNamed(app, version.announced) ?? version).seenTime;
}

function firstNamed({ versions }: App, announced: string): AppVersion | undefined {
  for (const one of versions.values()) if (one.announced === announced) return one;
  return undefined;
}

export function versionOf({ apps }: State, { info: { app } }: Worker): AppVersion | undefined {
  return app && apps.get(app.name)?.versions.get(app.version);
}

/** The rank of the worker's version, or 0 if it has no app. */
export function rankOn(state: State, worker: Worker): number {
  const app = worker.info.app && state.apps.get(worker.info.app.name);
  const version = versionOf(state, worker);
  return app && version ? rankOf(app, version) : 0;
}

/** The kept versions that offer a task, in any app. */
export function versionsWith({ apps }: State, task: string) {
  return [...apps.values()].flatMap((app) =>
    [...app.versions.values()]
      .filter(({ byName }) => byName.has(task))
      .map((version) => ({ version, rank: rankOf(app, version) })),
  );
}

/**
 * Whether one version name of an app has had both tasks, possibly in different processes. Otherwise their workers are
 * deployed independently, and the order of their ranks says nothing about their code.
 */
export function areDeployedTogether({ definitions }: State, task: string, other: string): boolean {
  const name = undoneName(task) ?? task;
  const definition = definitions.get(name);
  if (!definition) return false;
  if (definition.version.byName.has(other)) return true;
  const versions = [...definition.app.versions.values()];
  const names = versions.filter(({ byName }) => byName.has(name)).map((one) => one.announced);
  return versions.some(({ byName, announced }) => byName.has(other) && names.includes(announced));
}

/** The kept manifests of one rank. The task of an undo or a child may be in none of those of its own rank. */
export function versionsRanked({ apps }: State, rank: number | undefined): AppVersion[] {
  return [...apps.values()].flatMap((app) =>
    [...app.versions.values()].filter((version) => rankOf(app, version) === rank),
  );
}

/** Whether a live version that offers the job's task is older than the job's own. */
export function hasOlderVersion({ definitions }: State, { versionRank, spec }: Job): boolean {
  if (versionRank === undefined) return false;
  return (definitions.get(spec.task)?.oldestLiveRank ?? Infinity) < versionRank;
}

/** Without a live version, it is above all ranks. Unlike Infinity, that can be stored. */
export function oldestLiveRank(definitions: State["definitions"], task: string): number {
  return Math.min(definitions.get(task)?.oldestLiveRank ?? Infinity, Number.MAX_SAFE_INTEGER);
}

/** Whether the job belongs in a class of its version. It follows `hasOlderVersion` once a regrouping has reached the job. */
export function hasVersionClass(state: State, job: Job): boolean {
  if (job.versionRank === undefined) return false;
  const pass = state.regroupings.get(job.spec.task);
  if (!pass) return hasOlderVersion(state, job);
  return (job.number <= pass.through ? pass.to : pass.from) < job.versionRank;
}

/** Such a job must not be placed, because the workers of its present class include some that are too old for it. */
export function awaitsVersionClass(state: State, job: Job): boolean {
  return hasOlderVersion(state, job) && !hasVersionClass(state, job);
}

export function isOlderThanJob(state: State, { versionRank }: Job, worker: Worker): boolean {
  return versionRank !== undefined && rankOn(state, worker) < versionRank;
}

/** Names the version to which the job is pinned, as in "version v2". */
export function ownVersionText(state: State, job: Job): string {
  const [own] = versionsRanked(state, job.versionRank);
  return own ? `version ${own.announced}` : "a removed version";
}

/** Says why the job is pinned, as in "has steps from version v2". */
export function pinText(state: State, job: Job): string {
  const own = job.steps ? "steps" : job.flow ? "children" : job.spec.batch ? "a batch" : "steps";
  const cause = job.versionRank === job.spec.parentRank ? "a parent" : own;
  return `has ${cause} from ${ownVersionText(state, job)}`;
}
