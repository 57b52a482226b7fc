// Runs the health checks, which are the files `check-….ts` in this folder. A cluster is healthy only if they raise no
// alert, and nothing else judges its health. `skein status`, `skein doctor` and the dashboard show all alerts, and the
// monitor records the named ones that persist (X11).
//
// Most checks diagnose a known cause. `checkProgress` only observes that work has stopped, so a new cause of stalls
// needs no check of its own.

import { regularWorkers } from "../../../core/on-worker.ts";
import type { State } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { shortId } from "../../../text/format.ts";
import type { OverviewView } from "../../../protocol/chart-views.ts";
import { adviceOnEngine, freshLeader, journalFailure } from "../../masters/leading/known-leader.ts";
import { isLinked, standbysOf } from "../../masters/peers/addresses.ts";
import { archiveLimit } from "../../storage/disk/archive-limit.ts";
import { overdueOn } from "../../workers/overdue-attempts.ts";
import type { Master } from "../../wiring/parts.ts";
import { stillFailing } from "./check-apps.ts";
import { checkCheckpoints } from "./check-checkpoints.ts";
import { checkDatabase } from "./check-database.ts";
import { checkFailures } from "./check-failures.ts";
import { checkKeys } from "./check-keys.ts";
import { recordedByLeader } from "./check-leader.ts";
import { checkLostCommits } from "./check-lost-commits.ts";
import { checkMemory } from "./check-memory.ts";
import { checkOverdue } from "./check-overdue.ts";
import { checkTokens } from "./check-owners.ts";
import { checkDeferred, checkParked, firstParked } from "./check-parked.ts";
import { checkProgress, worstStalls } from "./check-progress.ts";
import { checkSchedules } from "./check-schedules.ts";
import { checkOwnMaster } from "./check-self.ts";
import { checkStandbys, checkUnreachable } from "./check-standbys.ts";
import { checkStore } from "./check-store.ts";
import { checkFullQueues, checkQueues, checkStuck, checkBuilds } from "./check-tasks.ts";
import { checkUndos } from "./check-undos.ts";
import { checkUnhealthy, checkWorkers } from "./check-workers.ts";
import { checkBlobs, unreadableBlobs } from "./check-data.ts";
import { checkServicesInState, checkServices } from "./check-services.ts";
import { checkHeldTasks } from "./check-held-tasks.ts";
import { checkFloods } from "./check-floods.ts";
import { checkRetention } from "./check-retention.ts";
import { checkHooks } from "./check-hooks.ts";
import { checkSubscriptions } from "./check-topics.ts";
import { checkErasures } from "./check-erasures.ts";
import { checkOutbox } from "./check-outbox.ts";
import { checkGaps, checkIds } from "./check-gaps.ts";
import { bad, raise, recordsOf, warn } from "./raise.ts";

type Attention = OverviewView["attention"];

/** The most alerts that are reported of each kind. */
const eachMax = 3;

/** The cluster's alerts as the API shows them. */
export function attentionOf(master: Master, state: State, time: number): Attention {
  const shown = shownAlerts(master, state, time);
  return shown.map(({ level, text, hint, link = null, failures, loss }) => {
    const more = {
      ...(failures !== undefined && { failures }),
      ...(loss !== undefined && { loss }),
    };
    return { level, text, hint, link, ...more };
  });
}

/** Lists the cluster's alerts, roughly worst first. */
export function shownAlerts(master: Master, state: State, time: number): Alert[] {
  const found = runChecks(master, state, time);
  const { monitor } = master.health;
  const isShown = (alert: Alert) =>
    !alert.isHiddenWhilePending || recordsOf([alert]).some((one) => monitor.hasLasted(one));
  // The compiler demands a row for each check of `runChecks`. The rows are shown in this order.
  const all: Record<keyof typeof found, Alert[]> & Record<string, Alert[]> = {
    leader: master.loop.leads ? checkJournal(master) : [warn(standsBy(master), null, "/masters")],
    lostCommits: checkLostCommits(state).slice(0, eachMax),
    self: found.self,
    recordedByLeader: freshLeader(master)
      ? recordedByLeader(state, master.identity.id, Object.values(found).flat(), monitor.stopped)
      : [],
    database: found.database,
    memory: found.memory,
    gaps: checkArchives(master),
    store: found.store,
    ids: found.ids,
    checkpoints: found.checkpoints,
    standbys: found.standbys,
    unreachable: master.settings.publicUrl ? [] : checkUnreachable(master.presence?.standbys ?? []),
    workers: found.workers,
    unhealthy: worstFew(found.unhealthy),
    services: found.services,
    schedules: worstFew(found.schedules),
    outbox: found.outbox,
    hooks: worstFew(found.hooks),
    results: found.results,
    blocked: found.blocked,
    data: found.data,
    blobs: checkBlobs(master, state),
    down: worstFew(found.down),
    stuck: worstFew(found.stuck),
    parked: firstParked(state, found.parked, eachMax),
    deferred: worstFew(found.deferred),
    overdue: worstFew(found.overdue),
    stalled: worstStalls(found.stalled, eachMax),
    failures: worstFew(found.failures),
    undos: worstFew(found.undos),
    erasures: worstFew(checkErasures(state, time, master.erasures)),
    keys: checkKeys(state).slice(0, eachMax),
    lastHour: checkLastHour(master, state, found.failures).slice(0, eachMax),
    queues: worstFew(found.queues),
    fullQueues: checkFullQueues(state).slice(0, eachMax),
    floods: checkFloods(state, master.clock.wall()).slice(0, eachMax),
    retention: found.retention,
    tokens: worstFew(found.tokens),
    subscriptions: checkSubscriptions(state).slice(0, eachMax),
    held: checkHeldTasks(state, eachMax),
  };
  return Object.values(all).flat().filter(isShown);
}

/** Warnings must not displace a bad alert, because the status and `skein doctor` take their level from this list. */
function worstFew(alerts: readonly Alert[]): Alert[] {
  return alerts
    .toSorted((a, b) => Number(b.level === "bad") - Number(a.level === "bad"))
    .slice(0, eachMax);
}

/** The alerts that the state alone shows, in the same order. */
export function stateAlerts(state: State, time: number): Alert[] {
  return [
    ...checkLostCommits(state).slice(0, eachMax),
    ...checkWorkers(state, time),
    ...checkServicesInState(state, time),
    ...checkSchedules(state, state.wall).slice(0, eachMax),
    ...checkStuck(state, time, new Map()).slice(0, eachMax),
    ...firstParked(state, checkParked(state), eachMax),
    ...checkUndos(state, time).slice(0, eachMax),
    ...checkKeys(state).slice(0, eachMax),
    ...checkQueues(state).slice(0, eachMax),
    ...checkFullQueues(state).slice(0, eachMax),
    ...checkSubscriptions(state).slice(0, eachMax),
    ...checkHeldTasks(state, eachMax),
  ];
}

/** The alerts for the monitor. A standby checks only itself. */
export function monitoredAlerts(master: Master, state: State, time: number): Alert[] {
  if (!master.loop.leads) return checkOwnProcess(master, state);
  return Object.values(runChecks(master, state, time)).flat();
}

/** This can run once per second, so nothing in it may visit all jobs or all tasks. */
function runChecks(master: Master, state: State, time: number) {
  const { evidence } = master.health;
  const unhealthy = master.sessions.conditions.unhealthy(state);
  const isScaled = master.pools.isAnyHeard(state);
  const named = stillFailing(state, master.archive.failingTasks, master.clock.wall());
  const excuseOf = (id: string) => evidence.excuseOf(id);
  const areReplaceable = master.database !== undefined;
  const { loads } = master.sessions.conditions;
  const overdue = [...state.workers.values()].flatMap((one) => overdueOn(state, loads, one));
  return {
    self: checkOwnProcess(master, state),
    database: master.loop.leads ? checkDatabase(master.database?.room) : [],
    memory: master.loop.leads ? checkMemory({ state, memory: master.memory.masters() }) : [],
    standbys: master.loop.leads
      ? checkStandbys(state, standbysOf(master), excuseOf, { areReplaceable })
      : [],
    workers: checkWorkers(state, time, isScaled),
    unhealthy: checkUnhealthy(state, unhealthy),
    services: checkServices(master, state, time),
    schedules: checkSchedules(state, master.clock.wall(), master.health.progress),
    outbox: master.outbox ? checkOutbox(master.outbox.facts) : [],
    hooks: checkHooks(state, master.token, master.clock.wall()),
    tokens: checkTokens(state, master.clock.wall()),
    retention: checkRetention(state, {
      extent: master.archive.extent,
      limit: archiveLimit(master),
      bytesMax: master.archiveBytesMax,
      wall: master.retentionClock.wall(),
    }),
    ids: master.loop.leads ? checkIds(state, master.archive.lacks, time) : [],
    store: master.store ? checkStore(master.store.facts()) : [],
    checkpoints: checkCheckpoints(master.checkpoints?.facts.failure),
    results: checkResults(master, state),
    data: unreadableBlobs(master),
    blocked: master.health.blocked.alerts(state),
    down: evidence.outages.alerts(),
    stuck: [...checkStuck(state, time, unhealthy, isScaled), ...checkBuilds(state)],
    parked: checkParked(state),
    deferred: checkDeferred(evidence.refusals.waiting(state)),
    overdue: checkOverdue(state, overdue),
    stalled: checkProgress(state, time, master.health.progress),
    failures: checkFailures(state, evidence.attempts.failing(state), master.clock.now(), named),
    undos: checkUndos(state, time),
    queues: checkQueues(state, evidence.pauses),
  };
}

function checkOwnProcess(master: Master, { index }: State): Alert[] {
  const { identity, loop, folder, archive, journal, metrics, health } = master;
  const { share, ownShare, shortage } = master.usage();
  return checkOwnMaster({
    id: identity.id,
    leads: loop.leads,
    now: master.clock.now(),
    index,
    folderFailure: folder?.failure,
    code: master.code,
    snapshotFailure: master.snapshots.failure,
    archive,
    warnings: journal.warnings ?? [],
    unknownCommits: loop.journalWatch.unknownCommits,
    share: ownShare ?? share,
    shortage,
    space: health.disk.space,
    slowAppends: metrics.slowAppends.period,
    lag: metrics.slowLoop.period,
  });
}

function standsBy(master: Master): string {
  const leader = freshLeader(master);
  if (leader && master.presence && !isLinked(master))
    return `Standby: the leader is ${leader.id}. This master has no connection to it, and follows it through PostgreSQL.`;
  if (leader) return `Standby: the leader is ${leader.id} at ${leader.addresses[0] ?? "?"}.`;
  const nobody = "There is no known leader: no work is being accepted or started.";
  return isAmongWarnings(master) ? nobody : `${nobody} ${adviceOnEngine(master) ?? ""}`.trim();
}

/** An idle leader has no append that would stall. */
function checkJournal(master: Master): Alert[] {
  const failure = journalFailure(master);
  if (!failure || isAmongWarnings(master)) return [];
  return [bad(`${failure.text} ${failure.todo}`, null, "/masters")];
}

function isAmongWarnings({ journal: { failure, warnings = [] } }: Master): boolean {
  return warnings.some(({ text }) => text === failure?.text);
}

/** These are never recorded: a repair is routine, and the record of a gap that cannot be repaired would never end. */
function checkArchives({ identity: { id }, repair, peers, loop }: Master): Alert[] {
  return checkGaps([{ id, gaps: repair.gaps }, ...peers.live()], loop.leads ? id : undefined);
}

/** Reports values that the masters cannot store. */
function checkResults({ sessions, copies }: Master, state: State): Alert[] {
  const waiting = sessions.conditions.unstored(state).filter(({ isRunning }) => !isRunning);
  const alerts = waiting.slice(0, eachMax).flatMap(({ job: number, task, why }) => {
    const job = state.jobs.get(number);
    if (!job) return [];
    const name = `${shortId(job.id)}/${task}`;
    const text = `Task ${name} (${job.spec.task}) finished, but its result is waiting to be stored: ${why}.`;
    return raise("ResultsWait", text, {
      hint: `skein why ${name}`,
      link: `/jobs/${job.id}/${task}`,
    });
  });
  const alone = copies.unreplicatedCount;
  if (alone > 0) {
    const what = alone === 1 ? "1 large value is waiting" : `${alone} large values are waiting`;
    const text = `${what} to be replicated, but no standby is accepting copies. Check their disks.`;
    alerts.unshift(raise("ResultsWait", text, { hint: "skein master list", link: "/masters" }));
  }
  return alerts;
}

/** Reports workers whose failures are too rare, or too old, for `WorkerFailing`. */
function checkLastHour(
  { workerEnds, sessions }: Master,
  state: State,
  failures: readonly Alert[],
): Alert[] {
  const unhealthy = sessions.conditions.unhealthy(state);
  const named = failures.map(({ about }) => about);
  return regularWorkers(state).flatMap(({ number, info: { id }, state: word }) => {
    const { fault } = workerEnds.of(number);
    const isHere = word === "active" || word === "suspect";
    if (fault === null || !isHere || unhealthy.has(number) || named.includes(id)) return [];
    return [warn(`Worker ${id} ${fault}.`, `skein worker cordon ${id}`, `/workers/${id}`)];
  });
}
