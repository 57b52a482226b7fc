// Lists the problems that keep work from running, or soon will. `skein status`, `skein doctor` and the
// dashboard's overview show them, and the leader journals those that last (X11). A cluster is healthy only if there
// are none. The files `of-….ts` in this folder find them, and nothing else judges health. Most of them diagnose a
// known cause. `ofProgress` judges by the outcome, so a new kind of stall needs no finder of its own.

import { regularWorkers } from "../../../core/on-worker.ts";
import type { State } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/alerts/alert.ts";
import type { OverviewView } from "../../../protocol/picture-views.ts";
import { shortId } from "../../../protocol/text.ts";
import { adviceOnEngine, freshLeader, journalFailure } from "../../masters/leading/known-leader.ts";
import { isLinked, standbysOf } from "../../masters/peers/addresses.ts";
import { archiveLimit } from "../../storage/disk/archive-limit.ts";
import { overdueOn } from "../../workers/overdue-attempts.ts";
import type { Master } from "../../wiring/parts.ts";
import { stillFailing } from "./check-apps.ts";
import { ofCheckpoints } from "./check-checkpoints.ts";
import { ofDatabase } from "./check-database.ts";
import { ofFailures } from "./check-failures.ts";
import { ofKeys } from "./check-keys.ts";
import { ofLeader } from "./check-leader.ts";
import { ofLosses } from "./check-losses.ts";
import { ofMemory } from "./check-memory.ts";
import { ofOverdue } from "./check-overdue.ts";
import { ofTokens } from "./check-owners.ts";
import { firstParked, ofParked } from "./check-parked.ts";
import { ofProgress, worstStalls } from "./check-progress.ts";
import { ofSchedules } from "./check-schedules.ts";
import { ofSelf } from "./check-self.ts";
import { ofStandbys, ofUnreachable } from "./check-standbys.ts";
import { ofStore } from "./check-store.ts";
import { ofFullQueues, ofQueues, ofStuck, ofBuilds } from "./check-tasks.ts";
import { ofUndos } from "./check-undos.ts";
import { ofAiling, ofWorkers } from "./check-workers.ts";
import { checkBlobs, unreadableBlobs } from "./check-data.ts";
import { recordedServiceProblems, serviceProblems } from "./check-services.ts";
import { heldProblems } from "./check-held-tasks.ts";
import { floodProblems } from "./check-floods.ts";
import { ofRetention } from "./check-retention.ts";
import { ofHooks } from "./check-hooks.ts";
import { ofSubscriptions } from "./check-topics.ts";
import { ofErasures } from "./check-erasures.ts";
import { ofOutbox } from "./check-outbox.ts";
import { ofGaps, ofIds } from "./check-gaps.ts";
import { bad, raise, recordsOf, warn } from "./raise.ts";

type Attention = OverviewView["attention"];

/** The most problems that are reported of each kind. */
const eachMax = 3;

/** Lists the cluster's problems, roughly worst first. */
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

/** The same problems, with the alerts that they stand for. */
export function shownAlerts(master: Master, state: State, time: number): Alert[] {
  const found = findWatched(master, state, time);
  const { watch } = master.health;
  const isShown = (alert: Alert) =>
    !alert.isHiddenWhilePending || recordsOf([alert]).some((one) => watch.hasLasted(one));
  // The compiler demands a row for each finder of `findWatched`. The rows are shown in this order.
  const all: Record<keyof typeof found, Alert[]> & Record<string, Alert[]> = {
    leader: master.loop.leads ? ofJournal(master) : [warn(standsBy(master), null, "/masters")],
    losses: ofLosses(state).slice(0, eachMax),
    self: found.self,
    ofLeader: freshLeader(master)
      ? ofLeader(state, master.identity.id, Object.values(found).flat(), watch.stopped)
      : [],
    database: found.database,
    memory: found.memory,
    gaps: ofArchives(master),
    store: found.store,
    ids: found.ids,
    checkpoints: found.checkpoints,
    standbys: found.standbys,
    unreachable: master.settings.publicUrl ? [] : ofUnreachable(master.presence?.standbys ?? []),
    workers: found.workers,
    ailing: worstFew(found.ailing),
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
    overdue: worstFew(found.overdue),
    stalled: worstStalls(found.stalled, eachMax),
    failures: worstFew(found.failures),
    undos: worstFew(found.undos),
    erasures: worstFew(ofErasures(state, time, master.erasures)),
    keys: ofKeys(state).slice(0, eachMax),
    lastHour: ofLastHour(master, state, found.failures).slice(0, eachMax),
    queues: worstFew(found.queues),
    fullQueues: ofFullQueues(state).slice(0, eachMax),
    floods: floodProblems(state, master.clock.wall()).slice(0, eachMax),
    retention: found.retention,
    tokens: worstFew(found.tokens),
    subscriptions: ofSubscriptions(state).slice(0, eachMax),
    held: heldProblems(state, eachMax),
  };
  return Object.values(all).flat().filter(isShown);
}

/** Warnings must not displace a bad problem, because the status and `skein doctor` take their level from this list. */
function worstFew(problems: readonly Alert[]): Alert[] {
  return problems
    .toSorted((a, b) => Number(b.level === "bad") - Number(a.level === "bad"))
    .slice(0, eachMax);
}

/** The problems that the state alone shows, in the same order. */
export function stateAlerts(state: State, time: number): Alert[] {
  return [
    ...ofLosses(state).slice(0, eachMax),
    ...ofWorkers(state, time),
    ...recordedServiceProblems(state, time),
    ...ofSchedules(state, state.wall).slice(0, eachMax),
    ...ofStuck(state, time, new Map()).slice(0, eachMax),
    ...firstParked(state, ofParked(state), eachMax),
    ...ofUndos(state, time).slice(0, eachMax),
    ...ofKeys(state).slice(0, eachMax),
    ...ofQueues(state).slice(0, eachMax),
    ...ofFullQueues(state).slice(0, eachMax),
    ...ofSubscriptions(state).slice(0, eachMax),
    ...heldProblems(state, eachMax),
  ];
}

/** The problems that may be alerts. A standby watches only itself. */
export function monitoredAlerts(master: Master, state: State, time: number): Alert[] {
  if (!master.loop.leads) return ofOwnProcess(master, state);
  return Object.values(findWatched(master, state, time)).flat();
}

/** This runs once a second, so nothing in it may visit all jobs or all tasks. */
function findWatched(master: Master, state: State, time: number) {
  const { evidence } = master.health;
  const ailing = master.sessions.conditions.ailing(state);
  const isScaled = master.pools.isAnyHeard(state);
  const named = stillFailing(state, master.archive.failingTasks, master.clock.wall());
  const excuseOf = (id: string) => evidence.excuseOf(id);
  const areReplaceable = master.database !== undefined;
  const { loads } = master.sessions.conditions;
  const overdue = [...state.workers.values()].flatMap((one) => overdueOn(state, loads, one));
  return {
    self: ofOwnProcess(master, state),
    database: master.loop.leads ? ofDatabase(master.database?.room) : [],
    memory: master.loop.leads ? ofMemory({ state, memory: master.memory.masters() }) : [],
    standbys: master.loop.leads
      ? ofStandbys(state, standbysOf(master), excuseOf, { areReplaceable })
      : [],
    workers: ofWorkers(state, time, isScaled),
    ailing: ofAiling(state, ailing),
    services: serviceProblems(master, state, time),
    schedules: ofSchedules(state, master.clock.wall(), master.health.progress),
    outbox: master.outbox ? ofOutbox(master.outbox.facts) : [],
    hooks: ofHooks(state, master.token, master.clock.wall()),
    tokens: ofTokens(state, master.clock.wall()),
    retention: ofRetention(state, {
      extent: master.archive.extent,
      limit: archiveLimit(master),
      bytesMax: master.archiveBytesMax,
      wall: master.retentionClock.wall(),
    }),
    ids: master.loop.leads ? ofIds(state, master.archive.lacks, time) : [],
    store: master.store ? ofStore(master.store.facts()) : [],
    checkpoints: ofCheckpoints(master.checkpoints?.facts.failure),
    results: ofResults(master, state),
    data: unreadableBlobs(master),
    blocked: master.health.blocked.problems(state),
    down: evidence.outages.problems(),
    stuck: [...ofStuck(state, time, ailing, isScaled), ...ofBuilds(state)],
    parked: ofParked(state),
    overdue: ofOverdue(state, overdue),
    stalled: ofProgress(state, time, master.health.progress),
    failures: ofFailures(state, evidence.attempts.failing(state), master.clock.now(), named),
    undos: ofUndos(state, time),
    queues: ofQueues(state, evidence.pauses),
  };
}

function ofOwnProcess(master: Master, { index }: State): Alert[] {
  const { identity, loop, folder, archive, journal, metrics, health } = master;
  const { share, ownShare, shortage } = master.usage();
  return ofSelf({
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
    slowAppends: metrics.slowAppends.spell,
    lag: metrics.slowLoop.spell,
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
function ofJournal(master: Master): Alert[] {
  const failure = journalFailure(master);
  if (!failure || isAmongWarnings(master)) return [];
  return [bad(`${failure.text} ${failure.todo}`, null, "/masters")];
}

function isAmongWarnings({ journal: { failure, warnings = [] } }: Master): boolean {
  return warnings.some(({ text }) => text === failure?.text);
}

/** These are not alerts: a repair is routine, and a gap that cannot be repaired would be one without an end. */
function ofArchives({ identity: { id }, repair, peers, loop }: Master): Alert[] {
  return ofGaps([{ id, gaps: repair.gaps }, ...peers.live()], loop.leads ? id : undefined);
}

/** Reports values that the masters cannot store. */
function ofResults({ sessions, copies }: Master, state: State): Alert[] {
  const waiting = sessions.conditions.unstored(state).filter(({ isRunning }) => !isRunning);
  const problems = waiting.slice(0, eachMax).flatMap(({ job: number, task, why }) => {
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
    problems.unshift(raise("ResultsWait", text, { hint: "skein master list", link: "/masters" }));
  }
  return problems;
}

/** Reports workers whose failures are too rare, or too long ago, for an alert. */
function ofLastHour(
  { workerEnds, sessions }: Master,
  state: State,
  failures: readonly Alert[],
): Alert[] {
  const ailing = sessions.conditions.ailing(state);
  const named = failures.map(({ about }) => about);
  return regularWorkers(state).flatMap(({ number, info: { id }, state: word }) => {
    const { fault } = workerEnds.of(number);
    const isHere = word === "active" || word === "suspect";
    if (fault === null || !isHere || ailing.has(number) || named.includes(id)) return [];
    return [warn(`Worker ${id} ${fault}.`, `skein worker cordon ${id}`, `/workers/${id}`)];
  });
}
