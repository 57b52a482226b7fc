// GET /v1/version and /v1/status. The status starts with a verdict that names any problems and their fixes.

import { activeOn } from "../../../core/explain/running.ts";
import { memoryUse } from "../../../core/footprint.ts";
import { levelCapOf } from "../../../core/masters/feature-level.ts";
import { regularWorkers } from "../../../core/on-worker.ts";
import { shownState } from "../../../core/workers/worker.ts";
import { serviceState } from "../../../core/services/status.ts";
import type { State, Worker } from "../../../core/state.ts";
import { clientProtocol } from "../../../protocol/messages.ts";
import type { TaskCounts } from "../../../protocol/model.ts";
import { limits } from "../../../protocol/limits.ts";
import { lasting, plural, count } from "../../../text/format.ts";
import type { StateView } from "../../../protocol/point-in-time/historical-views.ts";
import type { MasterView } from "../../../protocol/masters/master-views.ts";
import type { StatusView } from "../../../protocol/views.ts";
import { readState } from "../../deciding/loop/propose.ts";
import { freshLeader } from "../../masters/leading/known-leader.ts";
import { archiveLimit, isAtLimit } from "../../storage/disk/archive-limit.ts";
import type { Master } from "../../wiring/parts.ts";
import {
  clusterWork,
  cpus,
  hostedPermits,
  oldestWait,
  openVersions,
  sleepingTasks,
} from "../../health/metrics/series.ts";
import type { ApiContext, RouteResponse } from "../http/handler.ts";
import { heldTasks } from "../../health/alerts/check-held-tasks.ts";
import { attentionOf } from "../../health/alerts/health-checks.ts";
import { mastersIn } from "./masters.ts";
import { storeStatus } from "./store-status.ts";
import { survives } from "./survives.ts";
import { countsIn, countsText, notReadyPhases } from "../../../display/shown-states.ts";

export async function handleVersion({ master }: ApiContext): Promise<RouteResponse<"version">> {
  return { version: master.version, protocol: clientProtocol, node: process.version };
}

export async function handleStatus({ master }: ApiContext): Promise<StatusView> {
  return readState(master, (state, time) => statusView(master, state, time));
}

function statusView(master: Master, state: State, time: number): StatusView {
  const { identity, journal, loop } = master;
  const { journal: recordedJournal, leader, ...counts } = recordedStatus(state);
  return {
    verdict: healthVerdict(master, state, time),
    journal: { ...recordedJournal, engine: journal.engine, bytes: master.usage().journalBytes },
    master: {
      id: identity.id,
      incarnation: identity.incarnation,
      version: master.version,
      node: process.version,
      pid: process.pid,
      leads: loop.leads,
      term: state.term,
      address: identity.addresses[0] ?? "",
      since: new Date(master.startedWall).toISOString(),
    },
    leader: loop.leads || freshLeader(master) ? leader : null,
    masters: othersOf(master, state),
    survives: survives(master),
    ...counts,
    memory: memoryUse(state, master.memory.masters()),
    archive: { ...archiveView(master), gaps: master.repair.gaps ?? null },
    ids: idsView(master, state),
    ...historyView(master.history),
    ...storeStatus(master),
  };
}

/** What the state says about the cluster. */
export function recordedStatus(state: State): Omit<StateView<"status">, "verdict"> {
  const workers = regularWorkers(state);
  const held = heldTasks(state);
  const levelHold = levelCapOf(state);
  const ahead = workers.reduce((sum, worker) => sum + worker.aheadCount, 0);
  const asleep = sleepingTasks(state);
  const cordoned = workers.filter((worker) => shownState(worker) === "cordoned").length;
  return {
    journal: { id: state.journalId, index: state.index, trimmed: Math.max(0, state.trimIndex - 1) },
    leader: leaderView(state),
    featureLevel: state.featureLevel,
    ...(levelHold && { levelHold }),
    workers: {
      active: countIn(workers, "active"),
      suspect: countIn(workers, "suspect"),
      draining: countIn(workers, "draining") + countIn(workers, "drained"),
      ...(cordoned > 0 && { cordoned }),
      lost: countIn(workers, "lost"),
    },
    slots: { cpu: cpus(state, "total"), used: cpus(state, "used") },
    ...hostedPermits(state),
    jobs: jobCounts(state),
    tasks: countTasks(state),
    phases: clusterWork(state),
    ...(ahead > 0 && { ahead }),
    ...(asleep > 0 && { asleep }),
    ...(held && { asks: held }),
    ...(state.services.size > 0 && { services: serviceCounts(state) }),
    stateBytes: state.bytes,
    snapshot: state.snapshotIndex > 0 ? { index: state.snapshotIndex } : null,
  };
}

export function archiveView(master: Master): Omit<StatusView["archive"], "gaps"> {
  const { archive, archiveBytesMax: bytesMax, retentionClock } = master;
  const { bytes, prunedUntil } = archive.extent;
  const limit = archiveLimit(master);
  // After the size limit was raised, the archive covers too short a time for a while, but the limit is no longer the
  // cause.
  const cutBySize =
    prunedUntil > retentionClock.wall() - limits.archiveMs && isAtLimit(archive.extent, limit);
  const since = prunedUntil > 0 && { since: new Date(prunedUntil).toISOString() };
  const fits = limit.by !== "archive" && { fits: { bytes: limit.bytes, in: limit.by } };
  return { watermark: archive.watermark, bytes, bytesMax, ...since, cutBySize, ...fits };
}

function idsView({ archive, retentionClock }: Master, { queues }: State): StatusView["ids"] {
  const reachMs = Math.max(0, Math.round(retentionClock.wall() - archive.extent.prunedUntil));
  const keptMs = Math.min(limits.archiveMs, reachMs);
  const shorter = [...queues.values()].flatMap(({ name, settings }) => {
    const { keepMs = Infinity, keepFailedMs = keepMs } = settings;
    const own = Math.min(keepMs, keepFailedMs);
    return own < keptMs ? [{ name, keptMs: own }] : [];
  });
  return { keptMs, queues: shorter.toSorted((a, b) => a.keptMs - b.keptMs) };
}

function historyView(history: Master["history"]): Pick<StatusView, "history"> {
  const first = history.begins();
  if (!first) return {};
  const { bytes, bytesMax } = history.usage();
  const since = new Date(first.wall).toISOString();
  const cut = history.isCutBySize() && { cutBySize: true };
  return { history: { since, batch: first.index, bytes, bytesMax, ...cut } };
}

function leaderView({ leader, masters }: State): StatusView["leader"] {
  if (!leader) return null;
  const { id, term, electedWall } = leader;
  // The machine's address may have changed since the election.
  const { addresses } = masters.get(id) ?? leader;
  return { id, term, address: addresses[0] ?? "", since: new Date(electedWall).toISOString() };
}

function othersOf(master: Master, state: State): StatusView["masters"] {
  const others = mastersIn(master, state).filter(({ id }) => id !== master.identity.id);
  const idsOf = (word: MasterView["state"]) =>
    others.filter((one) => one.state === word).map(({ id }) => id);
  return { standingBy: idsOf("standing by"), away: idsOf("away"), unknown: idsOf("unknown") };
}

function countIn(workers: readonly Worker[], state: Worker["state"]): number {
  return workers.filter((worker) => worker.state === state).length;
}

export function jobCounts(state: State): StatusView["jobs"] {
  const open = state.jobs.size - state.finished.size;
  const unfinished = open - openVersions(state);
  return { unfinished, finished: state.totals.submitted - unfinished };
}

/** Counts the tasks of all jobs ever submitted, without visiting the jobs that only wait. */
function countTasks(state: State): TaskCounts {
  const { succeeded, failed, cancelled } = state.totals;
  const { ready, running, delayed, blocked, retrying, suspended, held } = clusterWork(state).tasks;
  const [waiting, backoff] = [delayed + blocked, retrying + suspended + held];
  return { waiting, ready, backoff, assigned: running, succeeded, failed, cancelled };
}

// ── the verdict ──────────────────────────────────────────────────────────────────────────

export function healthVerdict(master: Master, state: State, time: number): string {
  const problems = attentionOf(master, state, time).map(({ text }) => text);
  if (problems.length > 0) return problems.join(" ");
  // An absent master raises an alert only after some time, but the status lists it immediately.
  const awaited = othersOf(master, state).away.map(
    (id) => `Waiting for master ${id} to reconnect.`,
  );
  return [healthy(state, time), ...awaited].join(" ");
}

export function healthy(state: State, time: number): string {
  const workers = regularWorkers(state).filter((worker) => worker.state === "active");
  const asleep = sleepingTasks(state);
  // A worker that accepts no work may still be running some.
  const running = regularWorkers(state).reduce((sum, one) => sum + activeOn(state, one).tasks, 0);
  const { tasks } = clusterWork(state);
  const waited = oldestWait(state, time);
  if (workers.length === 0) {
    return `Healthy: no worker ${regularWorkers(state).length === 0 ? "has joined yet" : "is accepting work"}.`;
  }
  const parts = [plural(workers.length, "worker"), `${plural(running, "task")} running`];
  if (asleep > 0) parts.push(`${asleep} sleeping`);
  if (tasks.ready > 0) parts.push(`${count(tasks.ready)} ready`, `oldest wait ${lasting(waited)}`);
  const notReady = countsText(countsIn(tasks, notReadyPhases));
  if (notReady !== "") parts.push(notReady);
  if (state.services.size > 0) parts.push(plural(state.services.size, "service"));
  return `Healthy: ${parts.join(", ")}.`;
}

/** The number of services in each state that has any. */
function serviceCounts(state: State): NonNullable<StatusView["services"]> {
  const counts: NonNullable<StatusView["services"]> = {};
  for (const service of state.services.values()) {
    const word = serviceState(state, service);
    counts[word] = (counts[word] ?? 0) + 1;
  }
  return counts;
}
