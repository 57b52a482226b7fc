// Finds the problems that keep work from running, or soon will. `skein status`, `skein doctor` and the
// dashboard's overview show them in the same words as `skein why`. A cluster is healthy only if there are
// none.

import { explain, listed } from "../../../core/explain/explain.ts";
import { brakeText } from "../../../core/explain/silence.ts";
import { stuckTasks, type StuckTasks } from "../../../core/explain/stuck.ts";
import type { State, Worker } from "../../../core/state.ts";
import { limits } from "../../../protocol/limits.ts";
import { taskState } from "../../../protocol/model.ts";
import { inQueues } from "../../metrics/series.ts";
import type { Master } from "../../parts.ts";
import { blobProblems } from "../data/problems.ts";
import { freshLeader } from "../http/not-leading.ts";
import { rangesText } from "../jobs/lookup.ts";
import { scheduleProblems } from "../schedules/health.ts";
import { recordedServiceProblems, serviceProblems } from "../services/problems.ts";
import { askingProblems } from "./asking.ts";

export interface ClusterProblem {
  readonly level: "warn" | "bad";
  /** One or two sentences. */
  readonly text: string;
  /** A command that fixes the problem, if there is one. */
  readonly hint: string | null;
  /** The dashboard page with the details. */
  readonly link: string | null;
}

/** The most problems that are reported of each kind. */
const eachMax = 3;

function bad(text: string, hint: string | null = null, link: string | null = null): ClusterProblem {
  return { level: "bad", text, hint, link };
}

function warn(
  text: string,
  hint: string | null = null,
  link: string | null = null,
): ClusterProblem {
  return { level: "warn", text, hint, link };
}

/** Lists the cluster's problems, roughly worst first. */
export function problemsOf(master: Master, state: State, time: number): ClusterProblem[] {
  const ailing = master.sessions.conditions.ailing(state);
  return [
    ...ofMaster(master),
    ...ofEngine(master),
    ...ofWorkers(state, time),
    ...ofAiling(state, ailing),
    ...serviceProblems(master, state, time),
    ...scheduleProblems(state),
    ...ofResults(master, state),
    ...blobProblems(master, state).map((problem) => ({ ...problem, link: "/data" })),
    ...ofStuck(state, ailing, time),
    ...ofFaults(master, state, ailing),
    ...ofQueues(state),
    ...askingProblems(state, eachMax).map(({ text, hint, link }) => warn(text, hint, link)),
  ];
}

/** The problems that the state alone shows, in the same order. */
export function recordedProblems(state: State, time: number): ClusterProblem[] {
  return [
    ...ofWorkers(state, time),
    ...recordedServiceProblems(state, time),
    ...scheduleProblems(state),
    ...ofStuck(state, new Map(), time),
    ...ofQueues(state),
    ...askingProblems(state, eachMax).map(({ text, hint, link }) => warn(text, hint, link)),
  ];
}

// ── masters ──────────────────────────────────────────────────────────────────────────────

function ofMaster(master: Master): ClusterProblem[] {
  const problems: ClusterProblem[] = [];
  if (!master.loop.leads) problems.push(warn(standsBy(master), null, "/masters"));
  if (master.folder?.trouble) problems.push(bad(master.folder.trouble, null, "/masters"));
  if (master.archive.trouble) {
    problems.push(bad(`The archive cannot be written: ${master.archive.trouble.message}.`));
  }
  if (master.archive.lacks.length > 0) {
    const lost = `The archive lacks batches ${rangesText(master.archive.lacks)}`;
    problems.push(bad(`${lost}: results recorded there are gone. Restore it from a backup.`));
  }
  const alone = master.copies.waitingInVain;
  if (alone > 0) {
    const what = alone === 1 ? "1 large value waits" : `${alone} large values wait`;
    const text = `${what} for a second master, and no standby accepts a copy. Check their disks.`;
    problems.push(bad(text, "skein master list", "/masters"));
  }
  const { share } = master.usage();
  if (share >= limits.refuseSubmitsAt) {
    const percent = Math.min(100, Math.floor(share * 100));
    const stopped = share >= limits.stopDispatchAt ? ", and nothing is started" : "";
    const full = `The journal or its disk is ${percent} % full`;
    problems.push(bad(`${full}: submits are refused${stopped}. Free space.`, null, "/masters"));
  }
  return problems;
}

/** Warnings from a journal engine that still works. */
function ofEngine({ journal }: Master): ClusterProblem[] {
  return (journal.warnings ?? []).map(({ text, todo }) =>
    warn(`${text} ${todo}`, null, "/masters"),
  );
}

function standsBy(master: Master): string {
  const leader = freshLeader(master);
  if (leader) return `Stands by: ${leader.id} at ${leader.addresses[0] ?? "?"} leads.`;
  return "No master is known to lead: no work is accepted or started.";
}

// ── workers ──────────────────────────────────────────────────────────────────────────────

function ofWorkers(state: State, time: number): ClusterProblem[] {
  const problems: ClusterProblem[] = [];
  const braked = brakeText(state, time);
  if (braked !== undefined) problems.push(bad(braked, null, "/workers"));
  const workers = [...state.workers.values()];
  const idsOf = (...names: Worker["state"][]) =>
    workers.filter((worker) => names.includes(worker.state)).map(({ info }) => info.id);
  if (idsOf("active").length === 0) problems.push(...ofNone(state, idsOf("draining", "drained")));
  const silent = idsOf("suspect");
  if (silent.length > 0) {
    const text = `${beingWorkers(silent)} silent${braked === undefined ? " for a few seconds" : ""}.`;
    problems.push(warn(text, null, placeOf(silent)));
  }
  const lost = idsOf("lost");
  if (lost.length > 0) {
    const text = `${beingWorkers(lost)} lost: unfinished tasks restart elsewhere.`;
    const hint = `skein worker remove ${lost.slice(0, 5).join(" ")}`;
    problems.push(warn(text, hint, placeOf(lost)));
  }
  return problems;
}

/** Reports that no worker is active. `resting` lists the workers that are draining or drained. */
function ofNone(state: State, resting: readonly string[]): ClusterProblem[] {
  const { waiting } = inQueues(state);
  const wait = waiting === 1 ? "1 task waits" : `${waiting} tasks wait`;
  if (resting.length > 0) {
    const takes = resting.length === 1 ? "takes" : "take";
    const text = `No worker takes work: ${listed(resting)} ${takes} nothing new`;
    const hint = `skein worker uncordon ${resting.slice(0, 5).join(" ")}`;
    const place = placeOf(resting);
    return [
      waiting > 0 ? bad(`${text}, and ${wait}.`, hint, place) : warn(`${text}.`, hint, place),
    ];
  }
  if (waiting === 0) return [];
  const text = `No worker is active, and ${wait}. Start one: "skein worker".`;
  return [bad(text, "skein worker", "/workers")];
}

/** Reports workers that cannot start anything, grouped by cause. */
function ofAiling(state: State, ailing: ReadonlyMap<number, string>): ClusterProblem[] {
  const alike = new Map<string, string[]>();
  for (const [number, why] of ailing) {
    const id = state.workers.get(number)?.info.id;
    if (id !== undefined) alike.set(why, [...(alike.get(why) ?? []), id]);
  }
  return [...alike].slice(0, eachMax).map(([why, ids]) => {
    const who =
      ids.length === 1 ? `Worker ${listed(ids)}` : `${ids.length} workers (${listed(ids)})`;
    return bad(`${who} can start nothing now: ${why}.`, null, placeOf(ids));
  });
}

/** Reports workers that keep taking work and failing it. */
function ofFaults(
  { workerEnds }: Master,
  state: State,
  ailing: ReadonlyMap<number, string>,
): ClusterProblem[] {
  const problems: ClusterProblem[] = [];
  for (const { number, info, state: word } of state.workers.values()) {
    const { fault } = workerEnds.of(number);
    const isHere = word === "active" || word === "suspect";
    if (fault === null || !isHere || ailing.has(number)) continue;
    const { id } = info;
    problems.push(warn(`Worker ${id} ${fault}.`, `skein worker cordon ${id}`, `/workers/${id}`));
  }
  return problems.slice(0, eachMax);
}

function beingWorkers(ids: readonly string[]): string {
  return ids.length === 1
    ? `Worker ${listed(ids)} is`
    : `${ids.length} workers (${listed(ids)}) are`;
}

/** The dashboard page for these workers. */
function placeOf([id = "", ...others]: readonly string[]): string {
  return others.length === 0 ? `/workers/${encodeURIComponent(id)}` : "/workers";
}

// ── tasks ────────────────────────────────────────────────────────────────────────────────

/** Reports task results that no master can store. */
function ofResults({ sessions }: Master, state: State): ClusterProblem[] {
  const waiting = sessions.conditions.unstored(state);
  return waiting.slice(0, eachMax).flatMap(({ job: number, task, why }) => {
    const job = state.jobs.get(number);
    if (!job) return [];
    const name = `${shortId(job.id)}/${task}`;
    const text = `Task ${name} (${job.spec.task}) ran, and its result waits: ${why}.`;
    return [bad(text, `skein why ${name}`, `/jobs/${job.id}/${task}`)];
  });
}

/** Reports tasks that no worker will take, however long they wait. */
function ofStuck(
  state: State,
  ailing: ReadonlyMap<number, string>,
  time: number,
): ClusterProblem[] {
  // A cluster without active workers has already been reported.
  if (![...state.workers.values()].some((worker) => worker.state === "active")) return [];
  // Omit why the workers are ailing: an earlier problem in the list gives that reason.
  const said = new Map([...ailing.keys()].map((number) => [number, ""]));
  return stuckTasks(state, ailing)
    .slice(0, eachMax)
    .map((stuck) => {
      const { job } = stuck;
      const { state: states, readyFrom } = job.tasks;
      const first = Math.max(0, states.indexOf(taskState.ready, readyFrom));
      const { verdict } = explain(state, job, first, time, { ailing: said });
      return bad(
        `${waitsText(stuck)}: ${verdict}`,
        `skein why ${shortId(job.id)}`,
        `/jobs/${job.id}`,
      );
    });
}

function waitsText({ job, jobs, tasks }: StuckTasks): string {
  const name = `job ${shortId(job.id)} (${job.spec.task})`;
  const count = tasks === 1 ? "1 task" : `${tasks} tasks`;
  const more = jobs === 1 ? "" : ` and ${jobs - 1} more`;
  return `${count} of ${name}${more} cannot start`;
}

function ofQueues(state: State): ClusterProblem[] {
  const paused = [...state.queues.values()].filter((queue) => queue.paused && queue.waiting > 0);
  return paused.slice(0, eachMax).map(({ name, waiting }) => {
    const wait = waiting === 1 ? "1 task waits" : `${waiting} tasks wait`;
    const text = `Queue "${name}" is paused, and ${wait} in it.`;
    return warn(text, `skein queue resume ${name}`, "/queues");
  });
}

function shortId(id: string): string {
  return id.slice(0, 8);
}
