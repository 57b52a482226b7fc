// Converts the state to plain data and back, for snapshots. Derived data, such as classes, timers, and
// unsettled jobs, is omitted and rebuilt on load. The master serializes the plain data to bytes.

import { servicesQueue, taskState, type JobSpec } from "../protocol/model.ts";
import { awakeOn, countAhead, useSlots } from "./accounting.ts";
import { armTimers } from "./arm-timers.ts";
import { bytesOf, copyAs } from "./arrays.ts";
import { readyChanged, reserve, setApart } from "./classes.ts";
import { noteRetirable } from "./jobs/end-job.ts";
import { noteKindRuns, takeSpec, wholeSpec } from "./jobs/kinds.ts";
import { featureLevels } from "./masters/feature-level.ts";
import { levelOf, specLevel } from "./masters/level-table.ts";
import { slotsMaxOf } from "./workers/register.ts";
import { armNames } from "./data/names.ts";
import { isAway } from "./workers/worker.ts";
import { touchAll } from "./digest.ts";
import { decodeFlow, deriveFlow, encodeFlow } from "./flows/snapshot.ts";
import { restorePaces, storedPaces } from "./rates/rates.ts";
import { deriveGang } from "./gangs/life.ts";
import { deriveTasksOn } from "./on-worker.ts";
import { restoreSchedules } from "./schedules/records.ts";
import { sumAnew } from "./sums.ts";
import { createState, idleWorker } from "./state.ts";
import type { Election, Job, State, Worker } from "./state.ts";
import { isWallDoubted } from "./wall-waits.ts";
import type { StoredPace } from "./rates/pace-state.ts";
import type { Schedule } from "./schedules/schedule.ts";

/**
 * Version 2 adds tokens, the pin and `moved`. Version 3 adds names, blobs and scratch jobs. Version 4 adds
 * services. Version 5 adds flows, schedules, rates, gangs and saves. Version 6 adds troubles.
 * Version 7 adds the workers that hold data, and the wall-clock times of waits.
 * A state is written in the lowest version that can hold it (L11).
 */
const snapshotVersion = featureLevels[1];

/** These fields are stored and loaded as they are. */
const scalarNames = [
  "index",
  "term",
  "time",
  "wall",
  "featureLevel",
  "leader",
  "nextJob",
  "finishedTasks",
  "nextWorker",
  "brakeUntil",
  "snapshotIndex",
  "trimIndex",
  "totals",
  "bytes",
] as const;

/** Every snapshot has these fields of `State`. A new field never joins them. */
type AlwaysStored =
  | (typeof scalarNames)[number]
  | "journalId"
  | "elections"
  | "masters"
  | "jobs"
  | "jobNumbers"
  | "finished"
  | "workers"
  | "workerNumbers"
  | "queues"
  | "classes"
  | "concurrency"
  | "clients"
  | "userKeys"
  | "payloads"
  | "kept";

/** Maps become arrays of pairs, and typed arrays become bytes. */
export type Plain =
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | readonly Plain[]
  | { readonly [name: string]: Plain };

/** The result shares the memory of columns and inputs. Serialize or clone it before the state changes. */
export function encodeState(state: State): Plain {
  const {
    kinds: _kinds,
    timers: _timers,
    wallTimers: _wallTimers,
    wallDoubtedUntil,
    nameTimers: _nameTimers,
    copiesWanted: _copiesWanted,
    unsettled: _unsettled,
    sweeping: _sweeping,
    retirable: _retirable,
    classesOf: _classesOf,
    keyLines: _keyLines,
    keyPaces: _keyPaces,
    reserved: _reserved,
    passedOver: _passedOver,
    away: _away,
    gangs: _gangs,
    asleep: _asleep,
    orphans: _orphans,
    unique: _unique,
    touched: _touched,
    tokens,
    pin,
    moved,
    names,
    services: _services,
    schedules,
    troubles,
    ...rest
  } = state;
  const jobs = [...state.jobs.values()].map(encodeJob);
  const workers = [...state.workers].map(([number, worker]) => {
    const derived = { slotsMax: 0, ...idleWorker() };
    const kept = Object.entries(worker).filter(([name]) => !(name in derived));
    return [number, Object.fromEntries(kept)];
  });
  const queues = [...state.queues].map(
    ([name, { held: _held, pace: _pace, asleep: _sleeping, ...kept }]) => [name, kept],
  );
  const classes = [...state.classes.values()].map((own) => [own.key, own.headSince, own.reserved]);
  const services = [...state.services].map(([name, { due: _due, ...kept }]) => [name, kept]);
  const version = versionFor(state);
  const paces = storedPaces(state);
  return plain({
    // A new field of `State` fails here. Take it out of `rest`. Unless it is derived, write it below while it
    // is set, and add it to `versionFor`, `decodeState` and the digest.
    ...(rest satisfies Record<Exclude<keyof typeof rest, AlwaysStored>, never>),
    version,
    ...(version >= 2 && { tokens, pin, moved }),
    ...(version >= 3 && { names }),
    ...(version >= 4 && { services }),
    ...(schedules.size > 0 && { schedules }),
    ...(troubles.size > 0 && { troubles }),
    ...(isWallDoubted(state) && { wallDoubtedUntil }),
    ...(paces.length > 0 && { paces }),
    jobs,
    jobNumbers: [],
    workers,
    queues,
    classes,
  });
}

/** The version is the highest feature level that a part of the state needs: that of the entry which makes it. */
function versionFor(state: State): number {
  let version = 1;
  const needs = (level: number) => (version = Math.max(version, level));
  if (state.tokens.size > 0) needs(levelOf("tokenMade"));
  if (state.pin !== null) needs(levelOf("keyed"));
  if (state.moved !== null) needs(levelOf("moved"));
  if (state.names.size > 0) needs(levelOf("nameSet"));
  if (state.copiesWanted > 0) needs(levelOf("partAdded", 2));
  if (state.queues.has(servicesQueue)) needs(levelOf("serviceSet"));
  if (storedPaces(state).length > 0) needs(levelOf("queueSet", 2));
  for (const { facts } of state.troubles.values()) needs(levelOf("troubleSet", facts ? 2 : 1));
  if (isWallDoubted(state)) needs(levelOf("delayEnded"));
  for (const { holdsData } of state.workers.values()) if (holdsData) needs(levelOf("workerHolds"));
  for (const { settings } of state.schedules.values()) {
    needs(Math.max(levelOf("scheduleChanged"), specLevel(settings.spec)));
  }
  for (const job of state.jobs.values()) {
    needs(specLevel(job.spec));
    if (job.data !== null) needs(levelOf("partAdded", 2));
    if (job.flow !== null) needs(levelOf("childAdded"));
    if (job.saves) needs(levelOf("stepSaved"));
    if (job.ignoresWall ?? job.backoffWalls) needs(levelOf("delayEnded"));
  }
  return version;
}

function encodeJob(job: Job): unknown {
  const {
    tasks,
    data,
    flow,
    kind: _kind,
    labels: _labels,
    delayMs: _delayMs,
    shareKey: _shareKey,
    paired: _paired,
    apartKey: _apart,
    otherA: _a,
    otherB: _b,
    ...rest
  } = job;
  const { count, run } = tasks;
  return {
    ...rest,
    spec: wholeSpec(job),
    ...(data && { data }),
    ...(flow && { flow: encodeFlow(flow) }),
    tasks: {
      count,
      state: tasks.state.subarray(0, count),
      counts: [...tasks.counts],
      held: tasks.held,
      readyFrom: tasks.readyFrom,
      run: run && {
        attempt: run.attempt.subarray(0, count),
        worker: run.worker.subarray(0, count),
        fence: run.fence.subarray(0, count),
        since: run.since.subarray(0, count),
        failures: run.failures.subarray(0, count),
        reason: run.reason.subarray(0, count),
      },
    },
  };
}

function plain(value: unknown): Plain {
  if (value === null || typeof value !== "object") return scalar(value);
  if (ArrayBuffer.isView(value)) return bytesOf(value);
  if (value instanceof Map) return [...value].map(([key, item]) => [plain(key), plain(item)]);
  if (value instanceof Set) return [...value].map(plain);
  if (Array.isArray(value)) return value.map(plain);
  const result: Record<string, Plain> = {};
  for (const [name, item] of Object.entries(value)) result[name] = plain(item);
  return result;
}

function scalar(value: unknown): null | boolean | number | string {
  if (typeof value === "number" || typeof value === "string" || typeof value === "boolean")
    return value;
  return null;
}

// ── and back ─────────────────────────────────────────────────────────────────────────────

type Loose = Record<string, unknown>;

/** Rebuilds the state from the result of `encodeState`. Throws if the snapshot version is unknown. */
export function decodeState(data: Plain): State {
  const loose = data as Loose; // the snapshot's digest was verified before
  const known = Array.from({ length: snapshotVersion }, (_, before) => before + 1);
  if (!known.some((version) => version === loose["version"])) {
    throw new Error(
      `snapshot version ${String(loose["version"])} is unknown; this is ${snapshotVersion}`,
    );
  }
  const state = createState(String(loose["journalId"]));
  for (const name of scalarNames) Object.assign(state, { [name]: loose[name] });
  state.wallDoubtedUntil = Number(loose["wallDoubtedUntil"] ?? 0);
  fill(state.tokens, loose["tokens"] ?? []);
  Object.assign(state, { pin: loose["pin"] ?? null, moved: loose["moved"] ?? null });
  state.elections.push(...((loose["elections"] ?? []) as Election[])); // absent in older snapshots
  fill(state.masters, loose["masters"], (item) => ({ levels: [1, 1], process: null, ...item })); // defaults for older snapshots
  fill(state.queues, loose["queues"], (queue) => ({
    ...queue,
    held: 0,
    asleep: 0,
    pace: null,
    used: new Map(pairs(queue["used"])),
  }));
  fill(state.concurrency, loose["concurrency"]);
  restorePaces(state, (loose["paces"] ?? []) as StoredPace[]);
  fill(state.clients, loose["clients"], (client) => ({
    ...client,
    recent: new Map(pairs(client["recent"])),
  }));
  fill(state.userKeys, loose["userKeys"]);
  fill(state.payloads, loose["payloads"]);
  for (const { copies = 0 } of state.payloads.values()) state.copiesWanted += copies;
  fill(state.names, loose["names"] ?? []);
  fill(state.services, loose["services"] ?? [], decodeService);
  restoreSchedules(state, (loose["schedules"] ?? []) as [string, Schedule][]);
  fill(state.troubles, loose["troubles"] ?? []);
  fill(state.kept, loose["kept"]);
  fill(state.workers, loose["workers"], decodeWorker);
  for (const number of loose["finished"] as number[]) state.finished.add(number);
  for (const worker of state.workers.values())
    state.workerNumbers.set(worker.info.id, worker.number);
  for (const item of loose["jobs"] as Loose[]) {
    const job = decodeJob(state, item);
    noteKindRuns(job.kind, job.runMicros, job.runCount);
    state.jobs.set(job.number, job);
    state.jobNumbers.set(job.id, job.number);
    sumAnew(job);
    derive(state, job);
    deriveTasksOn(state, job);
    if (job.gang) deriveGang(state, job);
    deriveFlow(state, job);
    if (job.flow?.hasSlept) job.kind.sleeps = true;
  }
  for (const number of state.finished) noteRetirable(state, state.jobs.get(number));
  for (const job of state.jobs.values()) {
    if (job.ended !== "") continue;
    for (const upstream of job.pairedWith) state.jobs.get(upstream)?.paired.add(job.number);
  }
  for (const worker of state.workers.values()) deriveSlots(state, worker);
  restoreClasses(state, loose["classes"] as StoredClass[]);
  const away = [...state.workers.values()].filter(isAway);
  for (const { number } of away.toSorted((a, b) => a.lostTime - b.lostTime)) state.away.add(number);
  armTimers(state);
  armNames(state);
  touchAll(state);
  return state;
}

function deriveSlots(state: State, worker: Worker): void {
  worker.slotsMax = slotsMaxOf(state, worker.info);
  for (const number of worker.active.keys()) {
    const job = state.jobs.get(number);
    if (job) useSlots(worker, job, awakeOn(worker, job));
  }
  for (const { job: number, count } of worker.ahead) {
    const job = state.jobs.get(number);
    if (job) countAhead(worker, job, count);
  }
}

type StoredClass = readonly [key: string, headSince: number, reserved: number];

function restoreClasses(state: State, classes: readonly StoredClass[]): void {
  // Parents stay apart while any of them is ready, even if fewer sleep by now.
  for (const [key] of classes) setApart(state, key);
  for (const [key, headSince, reserved] of classes) {
    const own = state.classes.get(key);
    if (!own) continue;
    own.headSince = headSince;
    reserve(state, own, reserved);
  }
}

function pairs<K, V>(value: unknown): [K, V][] {
  return value as [K, V][];
}

function fill<K, V>(map: Map<K, V>, value: unknown, build?: (item: Loose) => unknown): void {
  for (const [key, item] of pairs<K, Loose>(value)) map.set(key, (build ? build(item) : item) as V);
}

function decodeService({ record, replicas }: Loose): unknown {
  return { record, replicas: new Map(pairs(replicas)), due: { term: 0, time: 0 } };
}

function decodeWorker(item: Loose): unknown {
  return {
    lostTime: 0, // three defaults for older snapshots
    drainReason: "",
    cordoned: false,
    ...item,
    total: new Map(pairs(item["total"])),
    used: new Map(pairs(item["used"])),
    active: new Map(pairs(item["active"])),
    ...idleWorker(),
  } as unknown as Worker;
}

function decodeJob(state: State, item: Loose): Job {
  const tasks = item["tasks"] as Loose;
  const run = tasks["run"] as Record<string, Uint8Array> | null;
  const data = item["data"] as Loose | undefined;
  const saves = item["saves"] as Loose | undefined;
  const bytes = (name: string) => asBytes(run?.[name]);
  return {
    ...item,
    ...takeSpec(state, item["spec"] as JobSpec),
    waitsFor: new Set(item["waitsFor"] as number[]),
    dependents: new Set(item["dependents"] as number[]),
    paired: new Set(),
    apartKey: null,
    otherA: 0,
    otherB: 0,
    payloads: new Map(pairs(item["payloads"])),
    data: data ? { ...data, lacks: new Map(pairs(data["lacks"])) } : null,
    flow: item["flow"] ? decodeFlow(item["flow"]) : null,
    ...(saves && { saves: { ...saves, byTask: new Map(pairs(saves["byTask"])) } }),
    ...("suspects" in item && { suspects: new Map(pairs(item["suspects"])) }),
    ...("backoffWalls" in item && { backoffWalls: new Map(pairs(item["backoffWalls"])) }),
    deaths: new Map(pairs(item["deaths"])),
    parts: (item["parts"] as Loose[]).map((part) => ({
      ...part,
      bytes: part["bytes"] === null ? null : copyAs(Uint8Array, asBytes(part["bytes"])),
      offsets: part["offsets"] === null ? null : copyAs(Uint32Array, asBytes(part["offsets"])),
    })),
    tasks: {
      ...tasks,
      state: copyAs(Uint8Array, asBytes(tasks["state"])),
      counts: Int32Array.from(tasks["counts"] as number[]),
      run: run && {
        attempt: copyAs(Uint32Array, bytes("attempt")),
        worker: copyAs(Uint32Array, bytes("worker")),
        fence: copyAs(Float64Array, bytes("fence")),
        since: copyAs(Float64Array, bytes("since")),
        failures: copyAs(Uint16Array, bytes("failures")),
        reason: copyAs(Uint8Array, bytes("reason")),
      },
    },
  } as unknown as Job;
}

function asBytes(value: unknown): Uint8Array {
  return value instanceof Uint8Array ? value : new Uint8Array(0);
}

/** Rebuilds the job's share of the derived state: its class, and any pending sweep or settling. */
function derive(state: State, job: Job): void {
  const queue = state.queues.get(job.spec.queue);
  if (queue) queue.held += job.tasks.held;
  const ready = job.tasks.counts[taskState.ready] ?? 0;
  if (ready > 0) readyChanged(state, job, ready, ready);
  if (job.ended !== "") return;
  if (job.stopping !== null) state.sweeping.add(job.number);
  else if ((job.tasks.counts[taskState.waiting] ?? 0) > 0) state.unsettled.set(job.number, 0);
}
