// The schemas of the messages that a worker sends to a master. ../messages.ts names their types.

import { z } from "zod";
import { hostedSchema } from "../apps/manifest-schema.ts";
import { isStepName } from "../apps/step-name.ts";
import { devicesFault } from "../compute/devices.ts";
import { factsSchema, type AttemptFacts } from "../compute/facts.ts";
import { measuredSchema, sampleSchema, samplesMax } from "../compute/slot-samples.ts";
import { dataOffer, workerPort } from "../data/blob-messages.ts";
import { devicesSchema } from "../fields.ts";
import { workerIdPattern } from "../ids.ts";
import { takesSchema } from "../job-spec.ts";
import { limits } from "../limits.ts";
import {
  bytes,
  flag,
  hash,
  incarnation,
  matching,
  message,
  name,
  percent,
  position,
  shortText,
  text,
  textUpTo,
  versions,
  whole,
} from "../message-schema.ts";
import type { Manifest } from "../model/apps.ts";
import { followUpKinds, type FollowUp, type LongStepOfTask } from "../model/steps.ts";
import type { WorkerInfo } from "../model/workers.ts";
import type { AttemptSuspension } from "../outcome-block.ts";
import { exposedMax, isReplicaAddress } from "../services/replica-address.ts";

const abort = true;
const workerId = matching(workerIdPattern, "a name");
const attempt = { job: whole, task: whole, attempt: whole };
/** Tasks first … first + count - 1 of a job, at one attempt number. */
export const range = z.object({ job: whole, first: whole, count: whole, attempt: whole });
const ranges = z.array(range);
const devices = devicesSchema.refine((all) => !devicesFault(all, {}), "not distinct names by kind");

/**
 * The minimal hello of any version. An outdated worker may send only these fields, and must still learn why it is
 * refused.
 */
export const helloOfAnyVersion = message("hello", {
  protocol: versions,
  version: shortText,
  id: workerId,
  incarnation,
  /** The journal this worker's incarnation works for; null before its first welcome. */
  journalId: shortText.nullable(),
});

/** The first message on a connection. */
export const hello = helloOfAnyVersion.extend({
  /** The newest batch that the worker has acted on, or null before its first verdict. */
  position: position.nullable(),
  /** The highest term that the worker has accepted, or 0. */
  term: whole,
  /** The worker supports `rest` and `wake`. A worker of 0.11.0 does not. */
  mayRest: flag,
});

// ── reports ──────────────────────────────────────────────────────────────────────────────

const facts: z.ZodType<AttemptFacts> = factsSchema;
/** `isProvisional` is left out, because the spool stores it as null if it is undefined. */
const suspension: z.ZodType<AttemptSuspension> = z.object({
  task: whole,
  attempt: whole,
  seen: whole,
});
const followUp: z.ZodType<FollowUp> = z.object({
  ...attempt,
  kind: z.enum(followUpKinds),
  name: z.custom<string>((one) => one === "" || isStepName(one), "not a step name"),
});

export const outcomeBlock = z.object({
  job: whole,
  /** See outcome-block.ts. */
  bytes,
  /** Stored payloads referenced inside the values, such as a command's outputs. Masters never parse values. */
  payloads: z.array(hash).exactOptional(),
  facts: z.array(facts).exactOptional(),
  /** A block that 0.7.0 has spooled lacks it, and the master then reads it from the outcomes. */
  suspensions: z.array(suspension).exactOptional(),
});

/** Reports finished attempts. */
export const report = message("report", {
  /** It counts from 1 per incarnation, and stays the same when a report is resent. */
  n: whole,
  blocks: z.array(outcomeBlock),
  /** Recalled or declined attempts that never started and never will here. */
  returned: ranges,
  followUps: z.array(followUp).exactOptional(),
});

// ── joining and leaving ──────────────────────────────────────────────────────────────────

/** The worker is shutting down after a signal. It takes no new work and gives back unstarted attempts. */
export const leaving = message("leaving", {
  /** Running attempts are killed after this long; 0 means never. */
  deadlineMs: whole,
  /**
   * True if it waits for `relieved` (B11), and false if it keeps its blobs for its next start. A worker of 0.11.0
   * omits this. It does not wait, and may not return.
   */
  handsOverBlobs: flag,
});

/** The worker is exiting, and nothing is running on it anymore. */
export const goodbye = message("goodbye", { reason: text });

const info: z.ZodType<WorkerInfo> = z.object({
  id: workerId,
  incarnation,
  version: shortText,
  protocol: whole,
  hostname: shortText,
  pid: whole,
  node: shortText,
  platform: shortText,
  address: shortText,
  network: shortText.exactOptional(),
  amounts: z.record(name, whole),
  devices: devices.exactOptional(),
  slotsMax: whole.exactOptional(),
  takes: takesSchema.exactOptional(),
  hosted: hostedSchema.exactOptional(),
  labels: z
    .record(name, textUpTo(limits.labelCharsMax))
    .refine((all) => Object.keys(all).length <= limits.labelsMax, "too many labels"),
  pool: shortText,
  namespace: shortText,
  by: shortText,
});

/** A complete account of what the worker holds, sent when it accepts a term. */
export const register = message("register", {
  term: whole,
  info,
  /** Attempts that are waiting, running, or being killed. Those in `reports` are not included. */
  held: ranges,
  /** Attempts among `held` that have started to run. */
  started: ranges,
  /** Reports of this incarnation up to this number are recorded. */
  recorded: whole,
  /** Reports that no leader has recorded, the spool included, in order. */
  reports: z.array(report),
  /** Set if the worker is shutting down and must get no new work. */
  leaving: leaving.omit({ kind: true }).exactOptional(),
  /** The current value of the field in `hello`. */
  position: position.nullable(),
  /** Absent if the worker keeps no blobs. */
  data: dataOffer.exactOptional(),
  /** The manifest of `info.app`. The master parses it separately, to name the task whose setting is wrong. */
  manifest: z.custom<Manifest>().exactOptional(),
  /** The tasks of the manifest that have an input schema. */
  schemas: z.array(text).exactOptional(),
  /** A leader of 0.11.0 reads `progress.active` only if this is set. */
  reportsActivity: flag,
  /** See `WorkerInfo`. The leader takes it from here, and not from `info`. */
  processesMax: whole.exactOptional(),
});

// ── progress ─────────────────────────────────────────────────────────────────────────────

export const taskProgress = z.object({ ...attempt, percent, message: text.exactOptional() });

const longStep: z.ZodType<LongStepOfTask> = z.object({
  ...attempt,
  name: textUpTo(limits.stepNameCharsMax),
  afterMs: whole,
  runMs: whole,
  timeoutMs: whole.exactOptional(),
});

/** The result of a finished attempt that is still waiting on the worker, or an attempt that is stalled. */
export const unstoredResult = z.object({
  ...attempt,
  /** A clause such as "the master's disk has no room for its 400 MB". */
  why: text,
  /** The attempt has not ended, and its timeouts are paused (T5). */
  isRunning: flag,
  /** One of the attempt's calls is waiting for capacity, so the leader lets the attempt sleep (P12). */
  awaitsRoom: flag,
});

/** An attempt whose code is still running long after its abort (H8). */
export const overdueAttempt = z.object({
  ...attempt,
  /** The code of the end reason with which it was aborted. */
  reason: whole,
  /** The time since the abort. */
  ms: whole,
});

export const replicaLoad = z.object({
  ...attempt,
  /** The cores that its processes use, in thousandths. */
  cpu: whole,
});

/** The devices of one slot. */
export const heldDevices = z.object({
  names: devices,
  /** The slot's latest attempt, which may have ended. */
  by: z.object(attempt).exactOptional(),
  /** The slot was stopped or killed, but one of its processes is still running. */
  isEnding: z.boolean(),
});

export const load = z.object({
  slotsBusy: whole,
  slots: whole,
  spoolBytes: whole,
  memoryFreeMiB: whole,
  diskFreeBytes: whole,
  /** The reason that the worker cannot start anything. A healthy worker omits it. */
  ailing: text.exactOptional(),
  /** Only a worker with an app sends this. It is false once a drain has stopped all processes of the app. */
  runsApp: flag,
  /** The results that a master has declined to store, and the stalled attempts. See `shortenedUnstored`. */
  unstored: z.array(unstoredResult).exactOptional(),
  /** The layers that attempts wait for, each with the time since the first one asked for it. */
  preparing: z.array(z.object({ hash: textUpTo(64), ms: whole })).exactOptional(),
  /** Some attempts that have run, and whose results are not secured yet. Those that the leader has lent are left out. */
  copying: z.array(z.object(attempt)).exactOptional(),
  /** Only a hosted worker has these. The oldest comes first. */
  overdue: z.array(overdueAttempt).exactOptional(),
  /** What the replicas have used lately. A worker with replicas sends its load about once a second. */
  replicas: z.array(replicaLoad).exactOptional(),
  devices: z.array(heldDevices).exactOptional(),
  /** What all slots use. */
  measured: measuredSchema.exactOptional(),
  /** What was measured since the last message. */
  shared: z.array(sampleSchema).max(samplesMax).exactOptional(),
});

/** Hints that are not journaled and can safely be lost. */
export const progress = message("progress", {
  /** Attempts that began to run. */
  started: ranges,
  tasks: z.array(taskProgress),
  steps: z.array(longStep).exactOptional(),
  /** Attempts that have shown activity since the last list: output, CPU use, or a transfer or build for them. */
  active: ranges.exactOptional(),
  /** Those of `active` that have done more than print. */
  advanced: ranges.exactOptional(),
  load,
});

// ── logs and replicas ────────────────────────────────────────────────────────────────────

/** Part of a requested log. Chunks arrive in order, and the last one has `end` set. */
export const logChunk = message("logChunk", {
  request: whole,
  offset: whole,
  bytes,
  end: z.boolean(),
  /** The reason that the log, or the rest of it, is unavailable. */
  problem: text.exactOptional(),
});

/** This goes into the journal, and gateways dial it. */
export const servingReplica = z.object({
  ...attempt,
  state: z.enum(["ready", "sick"]),
  /** The replica is unhealthy only because its health checks time out, so it may just be busy with a call. */
  late: flag,
  local: text.refine(isReplicaAddress, {
    abort,
    error: "not the loopback port or the socket of a replica",
  }),
  /** Where it listens beyond loopback, such as "0.0.0.0:20417". */
  exposed: z
    .array(matching(/^[\da-f:.[\]]{1,64}$/, "an IP address with a port"))
    .max(exposedMax, { abort })
    .exactOptional(),
  functions: z
    .array(z.object({ name, repeatable: z.boolean() }))
    .max(limits.functionsMax, { abort }),
});

/**
 * All replicas on this worker that have become ready and are still running. It is sent after each change and each
 * registration.
 */
export const serving = message("serving", {
  replicas: z.array(servingReplica),
  /** The port through which other machines reach them. Absent while the worker has none. */
  port: workerPort.exactOptional(),
});

export const all = [hello, register, report, progress, logChunk, serving, leaving, goodbye];
