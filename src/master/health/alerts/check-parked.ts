// Reports the tasks with a parked job that no live version is left to try. One job is enough, because it never
// expires and nothing else reports it. While a version has yet to try it, as in a rolling deploy, nobody needs to act.

import { codeText, parkedIn, parkedTasks } from "../../../core/parking/parking.ts";
import { isRefusedByAll } from "../../../core/parking/trials.ts";
import type { Job, State } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { isOfBundle, refusersText } from "../../../display/parked-text.ts";
import { isTerm } from "../../../protocol/filter-fields.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { count, listed, shortId } from "../../../text/format.ts";
import type { DeferredRefusal } from "./deferred-refusals.ts";
import { raise } from "./raise.ts";

interface RefusedTask {
  readonly task: string;
  /** A job that every live version has refused. */
  readonly job: Job;
  /** All of the task's parked jobs. */
  readonly jobs: number;
}

/** The jobs of one task that a poll visits. Any further ones count as parked. */
const visitsMax = 20_000;
/** Each of these checks visits all workers. */
const checksMax = 20;

export function checkParked(state: State): Alert[] {
  return refusedTasks(state, pastLimits.alertsEachMax).map(alertOf);
}

/** Raises the same alert for the jobs that would be parked at feature level 12. */
export function checkDeferred(refusals: readonly DeferredRefusal[]): Alert[] {
  return refusals.map(({ job, code }) => {
    const [id, { task }] = [shortId(job.id), job.spec];
    const { cause, fix } = textOf(code);
    const remedy = code === "too_large" ? "Finish the upgrade." : fix;
    const text = `Job ${id} (${task}) cannot continue, because ${cause}. ${remedy} Until the upgrade is complete, such jobs are not parked, but tried again within five minutes. See \`skein why ${id}\`.`;
    const link = `/jobs/${job.id}`;
    return raise("JobsParked", text, { about: task, hint: `skein why ${id}`, link });
  });
}

/** Keeps the first few of `checkParked`'s alerts, and sums up the other tasks in one. */
export function firstParked(state: State, alerts: readonly Alert[], most: number): Alert[] {
  const [next, ...rest] = alerts.slice(most);
  if (!next || rest.length === 0) return [...alerts];
  const tasks = refusedTasks(state, Infinity).map(({ task }) => task);
  const others = tasks.slice(most);
  const hint = "skein job list --state parked --children";
  const text = `${count(others.length)} more tasks have parked jobs: ${listed(others)}. See \`${hint}\`.`;
  return [...alerts.slice(0, most), { ...next, text, hint, link: listLink() }];
}

export function refusedTasks(state: State, max: number): RefusedTask[] {
  const found: RefusedTask[] = [];
  for (const [task, jobs] of state.parking.byName) {
    const refused = refusedAmong(state, jobs);
    if (refused && found.push({ task, ...refused }) === max) break;
  }
  return found;
}

function refusedAmong(state: State, all: ReadonlySet<Job>): Omit<RefusedTask, "task"> | undefined {
  let job: Job | undefined;
  let [jobs, visits, checks] = [all.size, 0, 0];
  for (const one of all) {
    if (visits++ === visitsMax) break;
    if (parkedIn(one) === 0 || one.stopping !== null) jobs--;
    else if (!job && checks++ < checksMax && isRefusedByAll(state, one)) job = one;
  }
  return job && { job, jobs };
}

/** The text omits the task's error message, because the journal outlives a deleted job. */
function alertOf({ task, job, jobs }: RefusedTask): Alert {
  const id = shortId(job.id);
  const [[, refusals] = []] = parkedTasks(job);
  const refusers = { versions: refusals?.by.map(codeText) ?? [] };
  const { cause, fix } = textOf(job.parking?.cause.code);
  const key = job.spec.concurrency?.hold ? " Later jobs with its ordered key wait for it." : "";
  const all = jobs > 1 ? ` In all, ${count(jobs)} jobs of ${task} are parked.` : "";
  const needsDeploy = job.parking?.cause.code !== "too_large";
  const remedy = needsDeploy && isOfBundle(refusers) ? "A deploy cannot change its code." : fix;
  const text = `Job ${id} (${task}) is parked, because ${cause}. It was refused by ${refusersText(refusers)}.${key}${all} ${remedy} See \`skein why ${id}\`.`;
  const link = jobs > 1 ? listLink(isTerm("task", task)) : `/jobs/${job.id}`;
  return raise("JobsParked", text, { about: task, hint: `skein why ${id}`, link });
}

function listLink(...terms: string[]): string {
  const filter = ["state:parked", ...terms, "child:true,false"].join(" ");
  return `/jobs?filter=${encodeURIComponent(filter)}`;
}

function textOf(code: string | undefined): { cause: string; fix: string } {
  if (code === "too_large")
    return {
      cause: "its workflow has reached a limit on steps",
      fix: "Unless it is in an endless loop, let it continue with `skein job release`.",
    };
  if (code === "invalid_call")
    return {
      cause: "its workflow makes an invalid call",
      fix: "Correct it and deploy, or roll back.",
    };
  return code === "unrecorded_await"
    ? {
        cause: "its workflow awaits something outside its steps",
        fix: "Move that await into a step and deploy, or roll back.",
      }
    : {
        cause: "its replay does not match its history",
        fix: "Declare the change and deploy, or roll back.",
      };
}
