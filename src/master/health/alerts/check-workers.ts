// Checks the workers: none takes work, or some are silent, lost or unable to start anything. The
// workers of a drill are killed on purpose, so they do not count.

import { hasHosted } from "../../../core/apps/app.ts";
import { hostingApp } from "../../../core/hosted/permits.ts";
import { frontOf } from "../../../core/wait-queue.ts";
import { mayHoldData } from "../../../core/data/holders.ts";
import { partitionGuardText, silenceOf } from "../../../core/explain/silence.ts";
import { regularWorkers } from "../../../core/on-worker.ts";
import type { State, Worker } from "../../../core/state.ts";
import { isDraining, shownState } from "../../../core/workers/worker.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { limits } from "../../../protocol/limits.ts";
import { drillQueue, isDrillWorker } from "../../../protocol/model/drills.ts";
import { servicesQueue } from "../../../protocol/model/services.ts";
import { withoutAdvice } from "../../old-messages.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { listed, plural } from "../../../text/format.ts";
import { clusterWork, inQueues } from "../metrics/series.ts";
import { bad, raise, tasksWait, warn, workersLink } from "./raise.ts";

/** The number of successive crashes that are reported as a loop. */
const crashLoopMin = 3;

/** `isScaled` says that an autoscaler may be starting machines. */
export function checkWorkers(state: State, time: number, isScaled = false): Alert[] {
  const alerts: Alert[] = [];
  const guardText = partitionGuardText(state, time);
  if (guardText !== undefined) alerts.push(bad(guardText, null, "/workers"));
  const workers = regularWorkers(state);
  const idsOf = (...names: Worker["state"][]) =>
    workers.filter((worker) => names.includes(worker.state)).map(({ info }) => info.id);
  if (idsOf("active").length === 0) {
    alerts.push(...checkNoWorker(state, workers.filter(isDraining), isScaled));
  }
  const silent = idsOf("suspect");
  if (silent.length > 0) alerts.push(silenceAlert(state, silent, guardText !== undefined));
  const missed = workers.filter((one) => one.state === "lost" && !isRestarted(one, workers));
  if (missed.length > 0) {
    const lost = missed.map(({ info }) => info.id);
    const spare = missed.filter((one) => !one.hosted && !mayHoldData(state, one));
    const ids = spare.slice(0, 5).map(({ info }) => info.id);
    // The command alone would contradict the advice to restart a worker, which its data may need.
    const choice = ids.length === 0 ? "" : " Remove a worker only if you will not restart it.";
    const text = `${beingWorkers(lost)} lost: unfinished tasks will restart elsewhere.${choice}`;
    const hint = ids.length === 0 ? "skein worker list" : `skein worker remove ${ids.join(" ")}`;
    alerts.push(warn(text, hint, workersLink(lost)));
  }
  return [...alerts, ...checkCrashLoops(workers)];
}

/** Reports apps whose process keeps being lost and restarted. The state forgets each loss after a minute. */
function checkCrashLoops(workers: readonly Worker[]): Alert[] {
  const lost = workers.filter((one) => one.hosted && one.state === "lost");
  const byVersion = new Map<string, { app: string; crashes: number; lostTime: number }>();
  for (const { info, registeredTime, lostTime } of lost.toSorted(
    (a, b) => a.lostTime - b.lostTime,
  )) {
    if (!info.app) continue;
    const key = `${info.app.name} ${info.app.version}`;
    const last = byVersion.get(key);
    // Processes that ran side by side count once, because a deploy may kill them all.
    if (last && registeredTime <= last.lostTime) continue;
    byVersion.set(key, { app: info.app.name, crashes: (last?.crashes ?? 0) + 1, lostTime });
  }
  return [...byVersion.values()]
    .filter(({ crashes }) => crashes >= crashLoopMin)
    .map(({ app, crashes }) => {
      const text = `The process of app ${app} has crashed or exited without close() ${crashes} times in a row. Check its log.`;
      return warn(text, "skein worker list", "/workers");
    });
}

/** An application has a new worker id after a restart. That may register before the old one is declared lost. */
function isRestarted({ hosted, info, lostTime }: Worker, workers: readonly Worker[]): boolean {
  const isSuccessor = (other: Worker) =>
    other.hosted !== null &&
    other.state === "active" &&
    other.info.app?.name === info.app?.name &&
    other.registeredTime >= lostTime - 2 * limits.lostAfterMs;
  return hosted !== null && workers.some(isSuccessor);
}

const idOf = ({ info }: Worker): string => info.id;

/** Warns that no worker is active, which becomes `TaskDown` if it lasts. `resting` lists those that were cordoned or drained. */
function checkNoWorker(state: State, resting: readonly Worker[], isScaled: boolean): Alert[] {
  const { waiting } = inQueues(state);
  const { ready } = clusterWork(state).tasks;
  const later = waiting > 0 ? `, and ${plural(waiting, "task")} will need a worker` : "";
  const wait = ready > 0 ? `, and ${tasksWait(ready)}` : later;
  const apps = appsToStart(state);
  const [todo, command] =
    apps.length > 0
      ? [`Start the process of app ${listed(apps)}.`, "skein app list"]
      : ['Start one: "skein worker".', "skein worker"];
  const text = `No worker is active${wait}. ${todo}`;
  let alert = warn(text, command, "/workers");
  if (resting.length > 0) {
    const ids = resting.map(idOf);
    const states = [...Map.groupBy(resting, shownState)].map(
      ([word, some]) => `${listed(some.map(idOf))} ${some.length === 1 ? "is" : "are"} ${word}`,
    );
    const hint = `skein worker uncordon ${ids.slice(0, 5).join(" ")}`;
    alert = warn(
      `No worker is accepting work: ${states.join(", ")}${wait}.`,
      hint,
      workersLink(ids),
    );
  }
  // A cluster that has neither workers nor work is only idle.
  if (waiting === 0) return resting.length > 0 ? [alert] : [];
  if (!needsWorker(state)) return [alert];
  const isPlanned = resting.length > 0 || isScaled;
  const pending = isPlanned && { pendingMs: pastLimits.alertPlannedMs };
  return [raise("NoWorker", alert.text, { ...alert, ...pending })];
}

/** The apps whose hosted workers would run the ready tasks, or all such apps if no task is ready. */
function appsToStart(state: State): string[] {
  if (state.classes.size === 0)
    return [...state.apps.values()].filter(hasHosted).map(({ name }) => name);
  const jobs = [...state.classes.values()].flatMap((own) => frontOf(own) ?? []);
  return [...new Set(jobs.flatMap((job) => hostingApp(state, job) ?? []))];
}

/** A task that is delayed, or is in a paused queue, does not need a worker yet. */
function needsWorker({ classes, queues }: State): boolean {
  for (const { queue } of classes.values()) {
    if (queue !== servicesQueue && queue !== drillQueue && !queues.get(queue)?.paused) return true;
  }
  return false;
}

/** Many silent workers have one cause, so they are one alert. */
function silenceAlert(state: State, silent: readonly string[], isGuardOn: boolean): Alert {
  const shown = `${beingWorkers(silent)} not responding${isGuardOn ? "" : " for a few seconds"}.`;
  const [hint, link] = ["skein worker list", workersLink(silent)];
  if (!isGuardOn && silent.length < limits.brakeWorkersMin) {
    const recordAs = silent.map((about) => {
      return { about, text: `Worker ${about} is not responding and receives no new work.`, hint };
    });
    return raise("WorkerSilent", shown, { link, recordAs });
  }
  const { live, where } = silenceOf(state);
  const text = `${silent.length} of ${live} workers stopped responding at the same time${where && `, ${where}`}: ${listed(silent)}.`;
  const recordAs = [{ text, hint, ...(isGuardOn && { level: "bad" as const }) }];
  return raise("WorkersSilent", shown, { link, size: silent.length, recordAs });
}

/** Reports workers that cannot start anything, grouped by cause. */
export function checkUnhealthy(state: State, unhealthy: ReadonlyMap<number, string>): Alert[] {
  const alike = new Map<string, string[]>();
  for (const [number, why] of unhealthy) {
    const id = state.workers.get(number)?.info.id;
    if (id === undefined || isDrillWorker(id)) continue;
    const ids = alike.get(why) ?? [];
    alike.set(why, ids);
    ids.push(id);
  }
  return [...alike].map(([why, ids]) => {
    const who =
      ids.length === 1 ? `Worker ${listed(ids)}` : `${ids.length} workers (${listed(ids)})`;
    const facts = { reason: withoutAdvice(why) };
    const recordAs = ids.map((about) => {
      const text = `Worker ${about} can start nothing now: ${why}.`;
      return { about, text, hint: `skein worker get ${about}` };
    });
    const text = `${who} cannot start tasks: ${why}.`;
    return raise("WorkerAiling", text, { link: workersLink(ids), facts, recordAs });
  });
}

function beingWorkers(ids: readonly string[]): string {
  return ids.length === 1
    ? `Worker ${listed(ids)} is`
    : `${ids.length} workers (${listed(ids)}) are`;
}
