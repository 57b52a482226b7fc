// Brings each service closer to its record. The leader calls `reconcileServices` once per turn, before it places tasks.
//
// Every rule reads only the state and the time. So a new leader continues where the old one stopped, and
// looking at a service once too often changes nothing.

import { limits } from "../../protocol/limits.ts";
import { changeReplica, failNext, promoteNext, setRecord } from "./service-record.ts";
import { stopJob } from "../jobs/stop.ts";
import type { PlaceOptions } from "../placement/place.ts";
import type { Service } from "./service.ts";
import type { Turn } from "../turn.ts";
import { scaleReplicas } from "./scale.ts";
import { needsRoom, replicasOf, servesOf, type Replica } from "./replicas.ts";
import { placeReplicas } from "./room.ts";
import { isComplete } from "./status.ts";

type Options = Pick<PlaceOptions, "tasksMax" | "resting">;

/** Any task that ends may free capacity. Checking for room in every such turn would slow the tasks down. */
const roomPollMs = 100;
/** One decision can make the next one due, as when a promotion frees a version. Few such chains are longer. */
const roundsMax = 4;

/** Returns the cluster time at which a service is due again, or Infinity. */
export function reconcileServices(turn: Turn, options: Options): number {
  const { services } = turn.state;
  if (services.size === 0) return Infinity;
  noteDue(turn);
  let dueAt = Infinity;
  for (const service of services.values()) {
    if (service.due.term !== turn.term || service.due.time <= turn.time) {
      service.due = { term: turn.term, time: reconcileService(turn, service, options) };
    }
    dueAt = Math.min(dueAt, service.due.time);
  }
  return dueAt;
}

/** A service is due when this turn has changed it, or has changed any worker. */
function noteDue({ state: { services }, effects }: Turn): void {
  const due = { term: 0, time: 0 };
  for (const effect of effects) {
    const isWorker = effect.kind === "note" && effect.note.about.startsWith("worker.");
    if (isWorker || effect.kind === "drain") {
      for (const service of services.values()) service.due = due;
      return;
    }
    const service = effect.kind === "service" ? services.get(effect.name) : undefined;
    if (service) service.due = due;
  }
}

function reconcileService(turn: Turn, service: Service, options: Options): number {
  for (let round = 0; round < roundsMax; round++) {
    const before = turn.entries.length;
    const deadlines = new Deadlines(turn.time);
    finishLeaving(turn, service, deadlines);
    replaceSick(turn, service, deadlines);
    scaleReplicas(turn, service);
    if (options.tasksMax > 0) placeReplicas(turn, service, options.resting);
    judgeNext(turn, service, deadlines);
    if (dropVersions(turn, service)) return Infinity;
    if (turn.entries.length > before) continue;
    for (const replica of replicasOf(turn.state, service)) {
      if (needsRoom(replica)) deadlines.isPast(turn.time + roomPollMs);
      else if (replica.state === "waiting")
        deadlines.isPast(Math.max(replica.since, turn.time + 1));
    }
    return deadlines.next;
  }
  return turn.time;
}

/** Compares times with now, and remembers the earliest that is still to come. */
class Deadlines {
  next = Infinity;
  readonly #now: number;

  constructor(now: number) {
    this.#now = now;
  }

  isPast(time: number): boolean {
    if (time > this.#now) this.next = Math.min(this.next, time);
    return time <= this.#now;
  }
}

/** Stops the replicas whose grace period for calls has expired (V8), and frees the tasks of those that have stopped. */
function finishLeaving(turn: Turn, service: Service, deadlines: Deadlines): void {
  for (const { job, task, attempt, state, record, since } of replicasOf(turn.state, service)) {
    const replica = { job: job.number, task, attempt };
    if (state === "leaving" && deadlines.isPast(since + servesOf(job).drainMs)) {
      changeReplica(turn, { ...replica, state: "stopping" });
    } else if (
      state === "waiting" &&
      (record?.state === "leaving" || record?.state === "stopping")
    ) {
      changeReplica(turn, { ...replica, state: "free" });
    }
  }
}

/** Replaces one unhealthy replica at a time, with a growing delay between replacements (V9). */
function replaceSick(turn: Turn, service: Service, deadlines: Deadlines): void {
  const { record } = service;
  const replicas = replicasOf(turn.state, service);
  // The successor of an old version's replica may never find room. That must not hold up other versions.
  const busy = replicas.filter(({ state }) => state === "replacing").map(({ version }) => version);
  const sick = replicas.filter(({ state, version }) => state === "sick" && !busy.includes(version));
  const [first] = sick.toSorted((a, b) => a.since - b.since);
  if (!first) return;
  const { replaced } = record;
  const count = first.since - replaced.time >= limits.sickMaxMs ? 0 : replaced.count;
  const waitMs = Math.min(limits.sickMs << Math.min(count, 10), limits.sickMaxMs);
  const from = count === 0 ? first.since : Math.max(first.since, replaced.time);
  if (!deadlines.isPast(from + waitMs)) return;
  const { version, task, attempt } = first;
  if (version === record.next && record.current !== 0) {
    const text = "it kept failing its health checks";
    return failNext(turn, service, { kind: "not_ready", text });
  }
  changeReplica(turn, { job: first.job.number, task, attempt, state: "replacing" });
  const counted = { ...record, replaced: { count: count + 1, time: turn.time } };
  setRecord(turn, counted, { kind: "replacing", version, task });
}

/** Promotes the next version when it has proven itself (V1), or gives it up (V2). */
function judgeNext(turn: Turn, service: Service, deadlines: Deadlines): void {
  const { record } = service;
  if (record.next === 0) return;
  const all = replicasOf(turn.state, service);
  const own = all.filter(({ version }) => version === record.next);
  if (isComplete(turn.state, service, all)) {
    const since = record.completeSince < 0 ? turn.time : record.completeSince;
    // A first version has nothing to roll back to. Abandoning it would only turn a crash into an outage.
    if (record.current === 0 || deadlines.isPast(since + limits.versionProvenMs)) {
      promoteNext(turn, service);
    } else if (since !== record.completeSince) {
      setRecord(turn, { ...record, completeSince: since }, { kind: "noted" });
    }
  } else if (record.completeSince >= 0) {
    setRecord(turn, { ...record, completeSince: -1 }, { kind: "noted" });
  } else if (own.length > 0 && own.every(needsRoom)) {
    if (!deadlines.isPast(latest(own) + limits.versionRoomMs)) return;
    const text = `no worker had capacity for it for ${limits.versionRoomMs / 60_000} minutes`;
    failNext(turn, service, { kind: "no_room", text });
  }
}

function latest(replicas: readonly Replica[]): number {
  return Math.max(...replicas.map(({ since }) => since));
}

/** Cancels the jobs of versions that are no longer kept. Returns true if the whole service is gone. */
function dropVersions(turn: Turn, service: Service): boolean {
  const { record } = service;
  const { current, next, removed } = record;
  const old = record.versions.filter(({ number }) => number !== current && number !== next);
  if (!removed && old.length <= limits.oldVersionsMax) return false;
  const inUse = new Set(replicasOf(turn.state, service).map(({ version }) => version));
  if (removed && inUse.size > 0) return false;
  const dropped = removed
    ? record.versions
    : old.slice(0, -limits.oldVersionsMax).filter(({ number }) => !inUse.has(number));
  if (dropped.length === 0) return false;
  const versions = record.versions.filter((version) => !dropped.includes(version));
  setRecord(turn, { ...record, versions }, { kind: removed ? "removed" : "noted" });
  const said = removed ? "its service was removed" : "its service has newer versions";
  for (const { job } of dropped) stopJob(turn, job, "cancelled", said);
  return removed;
}
