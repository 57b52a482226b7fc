// What incidents and reports need to know of the running master.

import { peekFirstReady } from "../../../core/columns.ts";
import { outlook } from "../../../core/explain/outlook.ts";
import { stuckTasks } from "../../../core/explain/stuck.ts";
import { retryOfJob } from "../../../core/packing/scanned.ts";
import type { State } from "../../../core/state.ts";
import { alertKey } from "../../../core/alerts/alert.ts";
import { shortId } from "../../../text/format.ts";
import { firstFailingJob, type Advice, type Now } from "../../health/incidents/advice.ts";
import { readArrival, type Arrival } from "../../health/incidents/arrivals.ts";
import type { Finding } from "../../health/incidents/finding.ts";
import type { LeaderEvidence } from "../../health/incidents/leaders.ts";
import type { Master } from "../../wiring/parts.ts";
import type { SpanFacts } from "../../point-in-time/incident-facts.ts";
import { mastersIn } from "../cluster/masters.ts";
import type { ApiContext } from "../http/handler.ts";
import { findJob, readJob, storedJob } from "../jobs/lookup.ts";
import { retryWarningOf } from "../../retries/warning.ts";
import { jobView, viewOfRow } from "../jobs/view.ts";
import { undosOfJob } from "../../records/undo-views.ts";
import { toStep } from "../tasks/why.ts";

/** A batch never changes, so each master reads it only once. */
const known = new WeakMap<Master, Map<number, Arrival | undefined>>();

export async function arrivalsOf(
  master: Master,
  indexes: readonly number[],
): Promise<Map<number, Arrival>> {
  const kept = known.get(master) ?? new Map<number, Arrival | undefined>();
  known.set(master, kept);
  for (const index of kept.keys()) if (!indexes.includes(index)) kept.delete(index);
  for (const index of indexes) {
    if (!kept.has(index)) kept.set(index, await readArrival(master.history, index));
  }
  return new Map([...kept.values()].flatMap((one) => (one ? [[one.index, one]] : [])));
}

/** Only the leader sees every master. A standby learns from the open alerts who is away. */
export function mastersNow(master: Master, state: State): Pick<LeaderEvidence, "running" | "down"> {
  const [running, down] = [new Map<string, string>(), new Set<string>()];
  for (const { id, incarnation, state: is } of mastersIn(master, state)) {
    if (is === "leading" || is === "standing by") running.set(id, incarnation);
    else if (is === "away" || state.alerts.has(alertKey({ name: "MasterAway", about: id })))
      down.add(id);
  }
  return { running, down };
}

export function nowOf(
  master: Master,
  state: State,
  findings: readonly Finding[],
  facts: SpanFacts | undefined,
): Omit<Now, "wall"> {
  const { running, down } = mastersNow(master, state);
  const paused = [...state.queues.values()].filter((queue) => queue.paused);
  const isStuck = findings.some(({ kind, until }) => kind === "NothingFits" && until === null);
  const ids = [
    ...(facts?.blamed.jobs.map(({ id }) => shortId(id)) ?? []),
    ...findings.flatMap((finding) => firstFailingJob(finding) ?? []),
  ];
  return {
    own: master.identity.id,
    journal: { engine: master.journal.engine, bytes: master.usage().journalBytes },
    freeBytes: master.health.disk.space?.freeBytes,
    workers: new Map([...state.workers.values()].map((worker) => [worker.info.id, worker.state])),
    masters: new Set(running.keys()),
    down,
    leader: state.leader?.id ?? null,
    pausedQueues: new Set(paused.map(({ name }) => name)),
    jobs: jobStates(state, new Set(ids)),
    remedies: isStuck ? remediesOf(state) : new Map(),
  };
}

function jobStates(state: State, ids: ReadonlySet<string>): Now["jobs"] {
  const states = new Map<string, "unfinished" | "retried">();
  if (ids.size === 0) return states;
  for (const job of state.jobs.scan()) {
    const own = shortId(job.id);
    const retried = shortId(retryOfJob(job) ?? "");
    if (job.ended === "" && ids.has(own)) states.set(own, "unfinished");
    if (ids.has(retried)) states.set(retried, "retried");
  }
  return states;
}

/** The failed jobs whose plain retry would be refused, or could harm a successor. */
export async function jobsToCheck(
  context: ApiContext,
  facts: SpanFacts | undefined,
): Promise<Now["jobs"]> {
  const found = new Map<string, "needsCheck">();
  for (const { id } of facts?.blamed.jobs ?? []) {
    // A report may outlive its jobs.
    const job = await findJob(context, id)
      .then((number) => readJob(context, number, jobView, viewOfRow))
      .catch(() => undefined);
    if (!job) continue;
    const obstacle =
      (await retryWarningOf(context.master, job, () => storedJob(context, job.number)))
        .retryWarning ?? (await undosOfJob(context.master, job)).undos;
    if (obstacle) found.set(shortId(id), "needsCheck");
  }
  return found;
}

function remediesOf(state: State): Map<string, Advice[]> {
  const stuck = stuckTasks(state, new Map()).slice(0, 10);
  return new Map(
    stuck.map(({ job }) => {
      const task = peekFirstReady(job.tasks);
      const cancel = {
        text: "Or cancel the job.",
        command: `skein job cancel ${shortId(job.id)}`,
      };
      return [job.spec.task, [...outlook(state, job, task, state.time).change.map(toStep), cancel]];
    }),
  );
}
