// Says which jobs share a unique name, and indexes the unfinished ones (F10).

import type { JobSpec } from "../../protocol/model.ts";
import { outboxName } from "../../protocol/model/cluster.ts";
import { appOfJob } from "../apps/scope.ts";
import { jobNumbered, present } from "../invariants.ts";
import { checkLevel } from "../masters/feature-level.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { Job, JobSettings, ScannedJob, State } from "../state.ts";
import { areOfDifferentTenants } from "../tenancy/shared-names.ts";

/** 0.11.0 knows only the scope "submitter", and "task" for named jobs. */
const allScopesLevel = 12;

/**
 * Scopes a new job's unique name to its task, unless it already has a scope. The scope is stored explicitly, because a
 * stored job without one shares its name across tasks. The name of a schedule covers all of its runs, even if its task
 * changes.
 */
export function withUniqueScope(state: State, spec: JobSpec): JobSpec {
  const { unique, uniqueScope, scheduled } = spec;
  if (unique === undefined || uniqueScope !== undefined || unique === scheduled?.name) return spec;
  const scoped = Object.assign({}, spec, { uniqueScope: "task" } as const);
  return checkUniqueScope(state, scoped) ? spec : scoped;
}

export function checkUniqueScope(
  state: State,
  { uniqueScope, code }: JobSettings,
): Refusal | undefined {
  if (uniqueScope === "app" && code.kind !== "app") {
    return refuse("invalid", 'uniqueScope "app" is only for jobs that are enqueued by name.', {
      hint: 'Use uniqueScope "submitter" to share the name with your other jobs.',
    });
  }
  const isNew = uniqueScope === "app" || (uniqueScope === "task" && code.kind !== "app");
  return isNew ? checkLevel(state, allScopesLevel, `uniqueScope "${uniqueScope}"`) : undefined;
}

/**
 * Jobs of different tasks share a name only if neither scopes it to its task. Within one named task, every scope except
 * "submitter" covers all jobs, so a deploy that changes the scope still respects the earlier jobs.
 */
export function areNamesakes(a: JobSettings, b: JobSettings): boolean {
  if (a.unique === undefined || a.unique !== b.unique) return false;
  const [app, otherApp] = [appOfJob(a), appOfJob(b)];
  const areNamed = app !== undefined && otherApp !== undefined;
  if (a.uniqueScope === "task" || b.uniqueScope === "task")
    return a.task === b.task && (areNamed || (app === otherApp && a.by === b.by));
  if (a.uniqueScope === "app" || b.uniqueScope === "app")
    return areNamed && (app === otherApp || a.task === b.task);
  return a.by === b.by && !areOfSeparateApps(a, b);
}

/** Whether the later of two jobs makes the other's retry needless. One tenant's job does not do another's work. */
export function areSameWork(a: JobSettings, b: JobSettings): boolean {
  return areNamesakes(a, b) && !areOfDifferentTenants(a, b);
}

/** Equal for the jobs that have the same name in the same scope. The replay of released journals depends on it. */
export function uniqueKeyOf(spec: JobSettings): string {
  const { by, task, unique, uniqueScope } = spec;
  if (uniqueScope === "app") return JSON.stringify([{ app: appOfJob(spec) }, unique]);
  return JSON.stringify([uniqueScope === "task" ? { task } : by, unique]);
}

/**
 * For two jobs with the same key. The outbox submits for every app, so it counts as one submitter per app. A task that
 * has moved to another app keeps its names, because its jobs follow it.
 */
export function areOfSeparateApps(a: JobSettings, b: JobSettings): boolean {
  if (a.by !== outboxName || a.task === b.task) return false;
  return a.code.kind === "app" && b.code.kind === "app" && a.code.app !== b.code.app;
}

/** The jobs with the spec's unique name that have not ended and are not being stopped, oldest first. */
export function namesakesOf(state: State, spec: JobSettings): Job[] {
  return unfinishedNamesakesOf(state, spec).filter(({ stopping }) => stopping === null);
}

export function stoppingNamesakesOf(state: State, spec: JobSettings): Job[] {
  return unfinishedNamesakesOf(state, spec).filter(({ stopping }) => stopping);
}

export function unfinishedNamesakesOf(state: State, spec: JobSettings): Job[] {
  return state.unique
    .all(spec.unique ?? "")
    .filter((one) => areNamesakes(spec, present(state.jobs.peek(one), "a unique job").spec))
    .map((one) => jobNumbered(state, one));
}

export function addUnique(state: State, job: ScannedJob): void {
  state.unique.add(job.spec.unique ?? "", job.number);
}

export function dropUnique(state: State, job: Job): void {
  state.unique.delete(job.spec.unique ?? "", job.number);
}
