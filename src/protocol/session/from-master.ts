// The schemas of the messages that a master sends to a worker. ../messages.ts names their types.

import { z } from "zod";
import { jobIdPattern } from "../ids.ts";
import { limits } from "../limits.ts";
import { bytes, flag, hash, matching, message, position, text, whole } from "../message-schema.ts";
import type { RangeOrigin } from "../model.ts";
import type { BatchOrder } from "../model/batching.ts";

/** The format is checked, because a job's id becomes part of a path on the worker. */
const jobId = matching(jobIdPattern, "a job id");
const task = whole.max(limits.tasksPerJobMax);
const positive = whole.min(1);
const texts = z.array(text);
const ranges = z.array(z.object({ job: whole, first: task, count: task, attempt: whole }));
/** Jobs that the leader no longer has, so the acknowledged reports on them had no effect. */
const retired = z.array(whole).exactOptional();

// ── the session ──────────────────────────────────────────────────────────────────────────

export const welcome = message("welcome", {
  protocol: whole,
  version: text,
  journalId: text,
  master: z.object({ id: text, incarnation: text }),
  /** Addresses of all known masters, beginning with this one: http://host:port or https://host:port. */
  masters: texts,
  suspectAfterMs: whole,
  lostAfterMs: whole,
  /** The key with which this worker checks grants. */
  key: text,
  /** The master's wall clock, against which grants expire. */
  wall: whole,
  /** Whether this master listens for other machines. */
  listens: z.boolean(),
  /** The pin of the cluster's key, if this master listens. The worker includes it in task tokens. */
  pin: text.exactOptional(),
  /** The set of masters can change, so the worker drops the addresses that no master announces anymore. */
  disposable: flag,
});

/** The new list of masters. The worker keeps a session with each. Unlisted masters may still respond. */
export const masters = message("masters", { masters: texts });

/** Announces that this master leads in this term, and asks the worker to register. */
export const lead = message("lead", { term: whole });

/** The complete answer to a registration. Attempts not listed in `kill` continue. */
export const verdict = message("verdict", {
  term: whole,
  /** Attempts that are superseded, cancelled, or unknown to this journal. */
  kill: ranges,
  /** Reports up to this number are recorded. */
  recorded: whole,
  retired,
  /** The batch as of which the verdict holds. */
  position: position.exactOptional(),
  /** The worker keeps blobs. Otherwise it stores large results with the leader. */
  data: flag,
  /** The leader obeys `handsOverBlobs` and `DataOffer.temporary`, which a leader of 0.11.0 ignores. */
  guardsLastCopies: flag,
  /** All attempts that sleep (F5). The others are awake. */
  lent: ranges.exactOptional(),
});

/** A line for the worker's log. A hosted worker emits it as a `problem`. */
export const warning = message("warning", {
  message: text,
  /** A worker ignores a warning whose id it has seen. */
  id: text.exactOptional(),
});

/** An isolated master has lost the journal or the leader, so it may not know where the cluster has moved (H11). */
export const isolation = message("isolation", { isIsolated: z.boolean() });

/** The worker responds with any frame, and then stops pinging until it gets `wake`, `run` or `lead` (W19). */
export const rest = message("rest", {
  /** The master's next frame comes within this time. */
  ms: whole,
});

/** The worker responds with any frame, and both sides ping again. */
export const wake = message("wake", {});

/** A permanent refusal. The worker must not redial with the same hello. */
export const refuse = message("refuse", {
  /** An error code from errors.ts. */
  code: text,
  message: text,
});

// ── starting attempts ────────────────────────────────────────────────────────────────────

/** One round of a gang, in which all members start together. Every member receives the same value. */
export const round = z.object({
  /** The key of the connections between members, in hex. */
  secret: text,
  /** For each rank, the host at which other machines reach its worker. */
  hosts: texts,
  /** Rank r listens on `port + r`. */
  port: whole,
  /** For each rank, the number of its worker. */
  workers: z.array(whole),
});

const batch: z.ZodType<BatchOrder> = z.object({
  seed: text,
  members: z.array(
    z.object({
      jobId: text,
      task,
      callerId: text,
      tenant: text.optional(),
      origin: z.object({ seed: text, task: whole }).optional(),
      input: bytes.optional(),
    }),
  ),
  mixesTenants: z.boolean(),
});

const origin: z.ZodType<RangeOrigin> = z.object({
  seed: text,
  offset: z.int(),
  isCause: z.boolean().optional(),
  renewed: z.array(z.tuple([text, whole])).optional(),
});

/** The JSON of all results of some jobs, in task order. The record's one input may refer to them. */
export const knownResults = z.array(z.tuple([jobId, z.array(bytes)]));

/** The fields that most records lack. The first three belong to the job, and the others to the range. */
export const runExtras = z.object({
  traceparent: text.exactOptional(),
  tenant: text.exactOptional(),
  results: knownResults.exactOptional(),
  /** Set if the attempts are members of a gang. */
  round: round.exactOptional(),
  /** Set if the one attempt is the head of an input batch. */
  batch: batch.exactOptional(),
  /** Set if the tasks have died with a shared slot. They share only with other such tasks, this many in a slot. */
  suspectPerSlot: positive.exactOptional(),
  /** Set if the one attempt borrows the permit of an attempt that waits for it. It starts even if it does not fit. */
  borrows: flag,
  /** Set if the job has steps or a parent from a newer version of the app than the worker's. It names that version. */
  fallbackFrom: text.exactOptional(),
  /** The failures that count against `attemptsMax` so far. Absent for a first attempt. */
  failures: whole.exactOptional(),
  /** Absent if the seed of the keys is the job's id. */
  origin: origin.exactOptional(),
  /** Whether the tasks have records of steps, other than events. From `historyLevel` on, it is omitted if false. */
  hasHistory: flag,
});

/** A `StartRange` and its job. A newer master may append elements. */
export const runRecord = z.tuple(
  [
    whole, // an index into `kinds`
    whole, // the job's number
    jobId,
    text, // the job's labels, as JSON
    task, // first
    task, // count
    whole, // attempt
    whole, // fence
    bytes, // inputs
    runExtras.nullable(),
    z.number(), // createdWall
    text, // callerId
  ],
  z.unknown(),
);

/** Attempts to run. run-message.ts expands it into a `start`. */
export const run = message("run", {
  term: whole,
  /** The JSON of each `JobKind`. Kinds are sent as text, so that neither side has to encode or validate one repeatedly. */
  kinds: texts,
  records: z.array(runRecord),
  /** These are first attempts that have just been assigned, and their tasks have no records of steps (Q2). */
  isFresh: flag,
});

export const labels = z.record(text, text);
const absent = z.never().optional();

/** The fields of a `JobKind` that the worker's agent relies on. */
export const jobKind = z.object({
  // A kind must not replace what was checked in the record.
  number: absent,
  id: absent,
  labels: absent,
  task: text,
  code: z.discriminatedUnion("kind", [
    z.object({ kind: z.literal("function"), bundle: hash }),
    z.object({ kind: z.literal("app"), app: text }),
    z.object({ kind: z.literal("webhook") }),
    z.object({
      kind: z.literal("command"),
      argv: texts.min(1),
      env: labels,
      stdin: z.enum(["none", "input"]),
    }),
  ]),
  needs: z.object({ amounts: z.record(text, whole), required: labels, preferred: labels }),
  timeouts: z.object({ queuedMs: whole, runMs: whole, silenceMs: whole }),
  killGraceMs: whole,
  attemptsMax: whole,
  finalErrors: texts,
  isHook: flag,
  queue: text,
  // A master of 0.11.0 omits it below level 11, which is a refusal and not a malformed frame.
  featureLevel: positive.exactOptional(),
  isResultOptional: flag,
  perSlot: positive.exactOptional(),
  depth: whole.exactOptional(),
});

// ── other orders ─────────────────────────────────────────────────────────────────────────

/** Give back up to `count` attempts of this job that have not started, the last sent first. */
export const recall = message("recall", { term: whole, job: whole, count: whole });

/** End these attempts and report how they ended; one that never started is reported cancelled too. */
export const cancel = message("cancel", {
  term: whole,
  ranges,
  /** Code of an end reason. */
  reason: whole,
  /** The index of the batch that cancelled them. A cancel that follows a verdict has none. */
  index: whole.exactOptional(),
});

/** Report these attempts now if they are overdue, although their code is still running (H8). */
export const abandon = message("abandon", { term: whole, ranges });

/** These attempts begin to sleep and lend their cpu and memory, or wake and reclaim them (F5). */
export const lend = message("lend", { term: whole, ranges, on: z.boolean() });

/** Reports up to `n` are recorded, so the worker can forget them. */
export const recorded = message("recorded", {
  term: whole,
  n: whole,
  /** The index of the batch that recorded them. */
  index: whole,
  retired,
});

/** Start nothing new, give back unstarted attempts, and stay connected. With `exit`, say goodbye when done. */
export const drain = message("drain", {
  term: whole,
  on: z.boolean(),
  exit: z.boolean(),
  /** Running attempts are killed after this long; 0 means never. */
  deadlineMs: whole,
});

export const logRequest = message("logRequest", {
  request: whole,
  job: jobId,
  task,
  attempt: whole,
  stream: z.enum(["stdout", "stderr", "both"]),
  from: whole,
  follow: z.boolean(),
});

export const logStop = message("logStop", { request: whole });

// oxfmt-ignore
export const all = [
  welcome, masters, lead, verdict, warning, isolation, rest, wake, refuse,
  run, recall, cancel, abandon, lend, recorded, drain, logRequest, logStop,
];
