// Converts a job to plain data and back. A state may hold millions of small waiting jobs, so each of those is one short
// row. A suspended job has a second row with its history. Any other job is an object with all its fields.

import { taskState, type JobSpec } from "../../protocol/model.ts";
import { copyAs } from "../arrays.ts";
import { isDormant, oneTask, dormantColumns, sumTask } from "../columns.ts";
import { decodeFlow, encodeFlow } from "../flows/snapshot.ts";
import { noDeaths, noJobs, noNumbers, setOf } from "../lean.ts";
import { plain, pairs, type Loose, type Plain } from "../plain.ts";
import type { Columns, Job, Part, State } from "../state.ts";
import { keyByMemory, kindNumbered, takeApart } from "./kind-table.ts";
import { rareOf, wholeSpec } from "./kinds.ts";
import type { RareFields } from "./rare-fields.ts";
import { newJob, type SplitSpec } from "./new-job.ts";
import { encodeSteps, restoreSteps } from "../steps/snapshot.ts";
import { restoreRetries } from "../retries/history.ts";
import { decodeParking } from "../parking/records.ts";

type Row = readonly [
  number: number,
  id: string,
  kind: number,
  labels: string,
  delayMs: number,
  rare: RareFields | null,
  createdTime: number,
  createdWall: number,
  /** A job with a ticket is ready, and has the ticket here. */
  ready: boolean | number,
  sum: number,
  line: string,
  callerId?: string,
];

// oxfmt-ignore
type DormantRow = readonly [
  row: Row, attempt: number, failures: number, startedWall: number, attempts: number,
  attemptsLost: number, runMicros: number, runCount: number, steps: unknown,
  versionRank?: number, hasOnce?: 1,
];

/** The fields that `newJob` derives, and that a snapshot does not store directly. */
const derived = new Set<string>([
  "kind",
  "labels",
  "delayMs",
  "callerId",
  "shareKey",
  "paired",
  "hasUpstreamEnded",
  "apartKey",
  "otherA",
  "otherB",
  "hashA",
  "hashB",
] satisfies (keyof Job)[]);

export function encodeJob(job: Job): Plain {
  const { kind, labels, delayMs, data, flow } = job;
  const rare = job.spec === kind.spec ? null : rareOf(job.spec);
  const [part] = job.parts;
  if (part && fitsInRow(job)) {
    const { number, id, createdTime: time, createdWall: wall } = job;
    const own = [number, id, kind.number, labels, delayMs, plain(rare)];
    const row = [
      ...own,
      time,
      wall,
      job.ticket || job.tasks.state[0] === taskState.ready,
      part.sum,
      part.bytes,
    ];
    if (job.callerId !== "") row.push(job.callerId);
    if (!isDormant(job)) return row;
    const past = [job.startedWall, job.attempts, job.attemptsLost, job.runMicros, job.runCount];
    return [row, ...dormancyOf(job), ...past, encodeSteps(job), ...restrictionsOf(job)];
  }
  const stored: Loose = {
    ...job,
    tasks: isDormant(job) ? dormancyOf(job) : encodeColumns(job.tasks),
  };
  if (job.steps) stored["steps"] = encodeSteps(job);
  else delete stored["steps"];
  if (job.retries) stored["retries"] = job.retries.byTask;
  else delete stored["retries"];
  if (!job.parking) delete stored["parking"];
  for (const name of derived) delete stored[name];
  if (job.ticket === 0) delete stored["ticket"];
  if (!job.holdsKey) delete stored["holdsKey"];
  if (!data) delete stored["data"];
  if (job.callerId !== "") stored["callerId"] = job.callerId;
  if (flow) stored["flow"] = encodeFlow(flow);
  else delete stored["flow"];
  // A kind without a number is stored nowhere else.
  stored["spec"] = kind.number === 0 ? wholeSpec(job) : [kind.number, labels, delayMs, rare];
  return plain(stored);
}

/** Whether the job is unchanged since its submit, so that one row describes it completely. */
function fitsInRow(job: Job): boolean {
  if (!isSimple(job) || typeof job.parts[0]?.bytes !== "string") return false;
  return job.wakeTime === job.createdTime + job.delayMs;
}

/** Whether the job has one input, is not running, and has none of the features that need more fields. */
export function isSimple(job: Job): boolean {
  if (!job.tasks.shared || job.open || job.stopping !== null || job.parts.length > 1) return false;
  const [part] = job.parts;
  if (!part || part.bytes === null) return false;
  if (job.waitsFor.size + job.pairedWith.length + job.dependents.size > 0) return false;
  if (job.data ?? job.flow ?? job.gang ?? job.saves ?? job.ignoresWall) return false;
  if ((job.suspects ?? job.laterRetries ?? job.raisedMemory) || job.deaths.size > 0) return false;
  if ((job.steps ?? job.versionRank ?? job.hasOnce) && !isDormant(job)) return false;
  if (job.closedBySilence) return false;
  if (job.waivesUndos || job.holdsKey || job.failingSince !== undefined) return false;
  return part.createdTime === job.createdTime && job.payloads === job.kind.payloads;
}

/** The end of a row, which limits the job's workers. It is as short as possible. */
export function restrictionsOf({ versionRank, hasOnce }: Job): number[] {
  if (hasOnce) return [versionRank ?? 0, 1];
  return versionRank === undefined ? [] : [versionRank];
}

export function restrict(job: Job, versionRank = 0, hasOnce = 0): void {
  if (versionRank !== 0) job.versionRank = versionRank;
  if (hasOnce !== 0) job.hasOnce = true;
}

function dormancyOf({ tasks: { run } }: Job): [attempt: number, failures: number] {
  return [run?.attempt[0] ?? 0, run?.failures[0] ?? 0];
}

function encodeColumns({ count, state, counts, terminating, readyFrom, run }: Columns) {
  return {
    count,
    state: state.subarray(0, count),
    counts: [...counts],
    held: terminating, // the stored name
    readyFrom,
    run: run && {
      attempt: run.attempt.subarray(0, count),
      worker: run.worker.subarray(0, count),
      fence: run.fence.subarray(0, count),
      since: run.since.subarray(0, count),
      failures: run.failures.subarray(0, count),
      reason: run.reason.subarray(0, count),
    },
  };
}

// The casts below trust the snapshot, whose hash was verified before.

export function decodeJob(state: State, item: Plain): Job {
  if (!Array.isArray(item)) return decodeWhole(state, item as Loose);
  return Array.isArray(item[0])
    ? decodeDormant(state, item as unknown as DormantRow)
    : decodeRow(state, item as unknown as Row);
}

function decodeDormant(state: State, [row, attempt, failures, ...past]: DormantRow): Job {
  const job = decodeRow(state, row);
  [job.startedWall, job.attempts, job.attemptsLost, job.runMicros, job.runCount] = past;
  makeDormant(job, attempt, failures);
  restoreSteps(job, past[5]);
  restrict(job, past[6], past[7]);
  return job;
}

/** Gives a job from `decodeRow` the columns of a suspended one. */
export function makeDormant(job: Job, attempt: number, failures: number): void {
  sumTask(job, 0, -1);
  job.tasks = dormantColumns(attempt, failures);
  sumTask(job, 0, 1);
}

export function decodeRow(state: Pick<State, "kinds">, row: Row): Job {
  const [number, id, of, labels, delayMs, rare, time, wall, ready, sum, bytes, callerId] = row;
  const kind = kindNumbered(state, of);
  const job = newJob(number, id, { kind, labels, delayMs, rare, callerId }, { time, wall });
  job.open = false;
  job.parts = [{ first: 0, count: 1, createdTime: time, sum, bytes, offsets: null, left: 1 }];
  job.tasks = oneTask(ready !== false);
  if (typeof ready === "number") job.ticket = ready;
  sumTask(job, 0, 1);
  return job;
}

function decodeWhole(state: State, item: Loose): Job {
  const { spec, classKey: _classKey, amounts: _amounts, steps, retries, ...rest } = item;
  const [of = 0, labels, delayMs, rare] = Array.isArray(spec) ? (spec as unknown[]) : [];
  const split =
    of === 0
      ? takeApart(state, spec as JobSpec)
      : ({ kind: kindNumbered(state, of as number), labels, delayMs, rare } as SplitSpec);
  const job = newJob(0, "", split, state);
  const { data, saves, flow, pairedWith, outgrown, parking } = item as Record<
    string,
    Loose | undefined
  >;
  const [payloads, deaths] = [pairs<string, number>(item["payloads"]), pairs(item["deaths"])];
  const isUsual = ([hash, uses]: [string, number]) => job.payloads.get(hash) === uses;
  const hasUsual = payloads.length === job.payloads.size && payloads.every(isUsual);
  if (steps) restoreSteps(job, steps);
  const { tasks } = item;
  Object.assign(job, rest, {
    waitsFor: setOf(item["waitsFor"] as number[]),
    pairedWith: pairs(pairedWith).length === 0 ? noNumbers : pairedWith,
    dependents: setOf(item["dependents"] as number[]),
    paired: noJobs,
    payloads: hasUsual ? job.payloads : new Map(payloads),
    data: data ? { ...data, lacks: new Map(pairs(data["lacks"])) } : null,
    flow: flow ? decodeFlow(flow) : null,
    ...(saves && { saves: { ...saves, byTask: new Map(pairs(saves["byTask"])) } }),
    ...("backoffWalls" in item && { backoffWalls: new Map(pairs(item["backoffWalls"])) }),
    ...("laterRetries" in item && { laterRetries: new Map(pairs(item["laterRetries"])) }),
    ...("suspects" in item && { suspects: new Map(pairs(item["suspects"])) }),
    ...(outgrown && { outgrown: { ...outgrown, tasks: new Set(outgrown["tasks"] as number[]) } }),
    ...(parking && { parking: decodeParking(parking) }),
    deaths: deaths.length === 0 ? noDeaths : new Map(deaths),
    parts: (item["parts"] as Loose[]).map(decodePart),
    tasks: Array.isArray(tasks)
      ? dormantColumns(...(tasks as [number, number]))
      : decodeColumns(tasks as Loose),
  });
  if (retries) restoreRetries(job, retries);
  keyByMemory(job);
  return job;
}

function decodePart({ first, count, createdTime, sum, bytes, offsets, left }: Loose): Part {
  return {
    first,
    count,
    createdTime,
    sum,
    bytes: bytes instanceof Uint8Array ? copyAs(Uint8Array, bytes) : bytes,
    offsets: offsets === null ? null : copyAs(Uint32Array, asBytes(offsets)),
    left,
  } as Part;
}

function decodeColumns({ count, state, run, readyFrom, counts, held }: Loose): Columns {
  const bytes = (name: string) => asBytes((run as Loose)[name]);
  return {
    count,
    state: copyAs(Uint8Array, asBytes(state)),
    run: run && {
      attempt: copyAs(Uint32Array, bytes("attempt")),
      worker: copyAs(Uint32Array, bytes("worker")),
      fence: copyAs(Float64Array, bytes("fence")),
      since: copyAs(Float64Array, bytes("since")),
      failures: copyAs(Uint16Array, bytes("failures")),
      reason: copyAs(Uint8Array, bytes("reason")),
    },
    readyFrom,
    counts: Int32Array.from(counts as number[]),
    terminating: held,
    shared: false,
  } as Columns;
}

function asBytes(value: unknown): Uint8Array {
  return value instanceof Uint8Array ? value : new Uint8Array(0);
}
