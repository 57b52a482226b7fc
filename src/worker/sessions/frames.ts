// Encodes and decodes a session's MessagePack frames. Incoming frames are validated here and trusted later.
//
// A message of an unknown kind is skipped, because it may come from a newer master. A malformed message of a
// known kind closes the connection.

import { ExactDecoder, QuickEncoder } from "../../lib/msgpack.ts";
import { isHashBlock } from "../../protocol/data/hash-block.ts";
import { hashPattern, jobIdPattern } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import {
  orderLevelMin,
  type AttemptRange,
  type Frame,
  type JobKind,
  type MasterMessage,
  type MasterRun,
  type SentMessage,
  type WorkerMessage,
} from "../../protocol/messages.ts";
import type { Labels } from "../../protocol/model.ts";
import { expandRun, type RunTexts } from "../../protocol/run-message.ts";
import { withResults } from "./splice.ts";

/** The bytes are not a valid frame. */
export class FrameError extends Error {
  override readonly name = "FrameError";
}

/** The order comes from a cluster whose feature level is too low for this worker. */
export class LevelError extends Error {
  override readonly name = "LevelError";
}

const encoder = new QuickEncoder({ ignoreUndefined: true });
const decoder = new ExactDecoder({
  maxBinLength: limits.frameBytesMax,
  maxStrLength: limits.frameBytesMax,
  maxArrayLength: 1_000_000,
  maxMapLength: 65_536,
  maxExtLength: 1_024,
});

export function encodeFrame(frame: Frame<WorkerMessage>): Uint8Array {
  // The copy comes from Node's pool if it is small, which saves an allocation outside the heap.
  return Buffer.from(encoder.encodeSharedRef(frame));
}

/** `arrivalOf` returns the time for `expandRun`. */
export function decodeFrame(
  bytes: Uint8Array,
  arrivalOf?: (ack: number) => number | undefined,
): Frame<MasterMessage> {
  const frame = decode(bytes);
  if (!Array.isArray(frame) || frame.length !== 3) throw new FrameError("not a frame");
  const [n, ack, messages] = frame as unknown[];
  if (!isCount(n) || !isCount(ack) || !Array.isArray(messages)) throw new FrameError("not a frame");
  const known = messages.filter((message) => isMessage(message));
  const wall = arrivalOf?.(ack);
  return [n, ack, known.map((one) => (one.kind === "run" ? expand(one, wall) : one))];
}

function expand(run: MasterRun, arrivedWall: number | undefined): MasterMessage {
  try {
    return expandRun(run, runTexts, arrivedWall);
  } catch (error) {
    if (error instanceof LevelError) throw error;
    throw new FrameError("a malformed run", { cause: error });
  }
}

/** Nearly every message repeats the kinds of the one before. Their jobs then share one object. */
const parsedKinds = new Map<string, JobKind>();
const kindCharsMax = 4 * 1024 * 1024;
let kindChars = 0;

/**
 * The fields that `expandRun` and `asHosted` set in their copies of a kind. V8 copies an object twenty times faster if
 * it gains no field, and would otherwise turn one of this size into a hash table.
 */
// oxfmt-ignore
const laterFields: object = {
  number: 0, id: "", labels: undefined, createdWall: undefined, callerId: undefined,
  fresh: undefined, traceparent: undefined, tenant: undefined, perSlot: undefined, depth: undefined,
};

const runTexts: RunTexts = {
  kind(text) {
    const known = parsedKinds.get(text);
    if (known) return known;
    const kind = { ...laterFields, ...(parse(text, jobKind) as JobKind) };
    if (!(kind.featureLevel >= orderLevelMin)) throw new LevelError();
    if (kindChars > kindCharsMax) {
      parsedKinds.clear();
      kindChars = 0;
    }
    kindChars += text.length;
    parsedKinds.set(text, kind);
    return kind;
  },
  labels: (text) => parse(text, labels) as Labels,
  withResults,
};

/** The check justifies the caller's cast. */
function parse(text: string, check: Check): unknown {
  const value: unknown = JSON.parse(text);
  if (!check(value)) throw new TypeError("a field is missing or has the wrong type");
  return value;
}

function decode(bytes: Uint8Array): unknown {
  try {
    // Columns in a Buffer would be Buffers, whose methods are slower on short lines.
    return decoder.decode(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length));
  } catch (error) {
    throw new FrameError("not MessagePack", { cause: error });
  }
}

/** About how many bytes a message takes in a frame. */
export function messageBytes(message: WorkerMessage): number {
  switch (message.kind) {
    case "report":
      return message.blocks.reduce((sum, block) => sum + block.bytes.length + 32, 128);
    case "register":
      return message.reports.reduce(
        (sum, report) => sum + messageBytes(report),
        (message.manifest ? limits.manifestBytesMax : 0) +
          4_096 +
          (message.held.length + message.started.length) * 48,
      );
    case "progress":
      return (
        512 +
        message.started.length * 48 +
        (message.tasks.length + (message.steps?.length ?? 0)) * 128
      );
    case "logChunk":
      return message.bytes.length + 256;
    case "have":
      return 256 + message.hashes.length + message.gone.length + message.sizes.length * 9;
    case "release":
    case "spare":
      return 256 + message.hashes.length;
    case "stock":
      return 256 + message.fetching.length * 1_024;
    default:
      return 1_024;
  }
}

// ── checks ───────────────────────────────────────────────────────────────────────────────

type Fields = Readonly<Record<string, unknown>>;
type Check = (value: unknown) => boolean;

const isString: Check = (value) => typeof value === "string";
const isBoolean: Check = (value) => typeof value === "boolean";
const isBytes: Check = (value) => value instanceof Uint8Array;

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}

function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

const listOf =
  (check: Check): Check =>
  (value) =>
    Array.isArray(value) && value.every((item) => check(item));

const recordOf =
  (check: Check): Check =>
  (value) =>
    isFields(value) && Object.values(value).every((item) => check(item));

function fields(checks: Readonly<Record<string, Check>>): Check {
  const all = Object.entries(checks).map(([name, check]) => ({ name, check }));
  return (value) => isFields(value) && all.every(({ name, check }) => check(value[name]));
}

const maybe =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value);

const labels = recordOf(isString);
const position = fields({ term: isCount, incarnation: isString, index: isCount });
const task: Check = (value) => isCount(value) && value <= limits.tasksPerJobMax;

const rangeChecks = { job: isCount, first: task, count: task, attempt: isCount };
const range = fields(rangeChecks) satisfies Check as (value: unknown) => value is AttemptRange;
const round = fields({
  secret: isString,
  hosts: listOf(isString),
  port: isCount,
  workers: listOf(isCount),
});
const isPositive: Check = (value) => isCount(value) && value > 0;
const generation: Check = (value) =>
  Array.isArray(value) && isString(value[0]) && isCount(value[1]);
const member = fields({
  jobId: isString,
  task,
  callerId: isString,
  tenant: maybe(isString),
  origin: maybe(fields({ seed: isString, task: isCount })),
  input: maybe(isBytes),
});
const rangeExtras = {
  batch: maybe(
    fields({
      seed: isString,
      members: listOf(member),
      mixesTenants: isBoolean,
    }),
  ),
  round: maybe(round),
  suspectPerSlot: maybe(isPositive),
  borrows: maybe(isBoolean),
  fallbackFrom: maybe(isString),
  failures: maybe(isCount),
  hasHistory: maybe(isBoolean),
  origin: maybe(
    fields({
      seed: isString,
      offset: Number.isSafeInteger,
      isCause: maybe(isBoolean),
      renewed: maybe(listOf(generation)),
    }),
  ),
};

// A hash becomes a path, and so does a job's id.
const hash: Check = (value) => typeof value === "string" && hashPattern.test(value);
const jobId: Check = (value) => typeof value === "string" && jobIdPattern.test(value);
const functionCode = fields({ kind: (value) => value === "function", bundle: hash });
const appCode = fields({ kind: (value) => value === "app", app: isString });
const webhookCode = fields({ kind: (value) => value === "webhook" });
const commandCode = fields({
  kind: (value) => value === "command",
  argv: (value) => listOf(isString)(value) && Array.isArray(value) && value.length > 0,
  env: labels,
  stdin: (value) => value === "none" || value === "input",
});

/** A kind must not replace what was checked in the record. */
const isAbsent: Check = (value) => value === undefined;
const jobKind = fields({
  number: isAbsent,
  id: isAbsent,
  labels: isAbsent,
  task: isString,
  code: (value) =>
    functionCode(value) || appCode(value) || commandCode(value) || webhookCode(value),
  needs: fields({ amounts: recordOf(isCount), required: labels, preferred: labels }),
  timeouts: fields({ queuedMs: isCount, runMs: isCount, silenceMs: isCount }),
  killGraceMs: isCount,
  attemptsMax: isCount,
  finalErrors: listOf(isString),
  isHook: maybe(isBoolean),
  queue: isString,
  // A master of 0.11.0 omits it below level 11, which is a refusal and not a malformed frame.
  featureLevel: maybe(isPositive),
  isResultOptional: maybe(isBoolean),
  perSlot: maybe(isPositive),
  depth: maybe(isCount),
});
const results = listOf(
  (value) => Array.isArray(value) && jobId(value[0]) && listOf(isBytes)(value[1]),
);
const extras = fields({
  ...rangeExtras,
  traceparent: maybe(isString),
  tenant: maybe(isString),
  results: maybe(results),
});
const runRecord: Check = (value) => {
  if (!Array.isArray(value)) return false;
  const [kind, job, id, own, first, count, attempt, fence, inputs, more] = value as unknown[];
  const isJob = isCount(kind) && isCount(job) && jobId(id) && isString(own);
  const isRange = task(first) && task(count) && isCount(attempt) && isCount(fence);
  const isDescribed = typeof value[10] === "number" && isString(value[11]);
  return isJob && isRange && isDescribed && isBytes(inputs) && (more === null || extras(more));
};

const peer = fields({
  id: isString,
  address: isString,
  pin: maybe(isString),
  grant: isString,
  master: maybe(isBoolean),
  partial: maybe(isBoolean),
});

const welcome = fields({
  protocol: isCount,
  version: isString,
  journalId: isString,
  master: fields({ id: isString, incarnation: isString }),
  masters: listOf(isString),
  suspectAfterMs: isCount,
  lostAfterMs: isCount,
  key: isString,
  wall: isCount,
  listens: isBoolean,
  disposable: maybe(isBoolean),
  pin: maybe(isString),
});

const checks: { readonly [kind in SentMessage["kind"]]: Check } = {
  welcome,
  masters: fields({ masters: listOf(isString) }),
  lead: fields({ term: isCount }),
  verdict: fields({
    term: isCount,
    kill: listOf(range),
    recorded: isCount,
    position: maybe(position),
    data: maybe(isBoolean),
    lent: maybe(listOf(range)),
  }),
  run: fields({ term: isCount, kinds: listOf(isString), records: listOf(runRecord) }),
  recall: fields({ term: isCount, job: isCount, count: isCount }),
  cancel: fields({ term: isCount, ranges: listOf(range), reason: isCount, index: maybe(isCount) }),
  abandon: fields({ term: isCount, ranges: listOf(range) }),
  lend: fields({ term: isCount, ranges: listOf(range), on: isBoolean }),
  recorded: fields({ term: isCount, n: isCount, index: isCount }),
  drain: fields({ term: isCount, on: isBoolean, exit: isBoolean, deadlineMs: isCount }),
  logRequest: fields({
    request: isCount,
    job: jobId,
    task,
    attempt: isCount,
    stream: (value) => value === "stdout" || value === "stderr" || value === "both",
    from: isCount,
    follow: isBoolean,
  }),
  logStop: fields({ request: isCount }),
  isolation: fields({ isIsolated: isBoolean }),
  rest: fields({ ms: isCount }),
  wake: fields({}),
  warning: fields({ message: isString, id: maybe(isString) }),
  refuse: fields({ code: isString, message: isString }),
  fetch: fields({
    term: isCount,
    hash,
    size: isCount,
    peers: listOf(peer),
    copy: maybe(isBoolean),
  }),
  secured: fields({ term: isCount, n: isCount, hashes: isHashBlock }),
  free: fields({ term: isCount, n: isCount, hashes: isHashBlock }),
  dataOn: fields({ term: isCount }),
  relieved: fields({ term: isCount }),
};

function isMessage(value: unknown): value is SentMessage {
  const kind = isFields(value) ? value["kind"] : undefined;
  if (typeof kind !== "string") throw new FrameError("a message without a kind");
  if (!Object.hasOwn(checks, kind)) return false;
  const check = checks[kind as SentMessage["kind"]];
  if (!check(value)) throw new FrameError(`a malformed ${kind}`);
  return true;
}
