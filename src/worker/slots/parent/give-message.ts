// Builds the messages that tell a slot's process what to run.

import { readVariables } from "../../../files/variables-file.ts";
import { savedVariablesName } from "../../../protocol/compute/saved-variables.ts";
import { namedFilesLevel } from "../../../protocol/compute/facts.ts";
import { resumeLabel } from "../../../protocol/compute/resume.ts";
import { limits } from "../../../protocol/limits.ts";
import { historyLevel, namesTenants, type JobDescriptor } from "../../../protocol/messages.ts";
import { fullCpus } from "../common/kept-environment.ts";
import type { GivenJob, SlotCode, SlotGive, SlotJob } from "../common/wire.ts";
import type { SentAttempt } from "./attempt-queue.ts";
import type { TaskTokens, SlotSupport } from "./slot-support.ts";

/** After a rollback, a running worker starts slots of 0.11.0, which use these features only if told to. */
const slotFlags = {
  answers: true,
  stepsVersion: 2,
  splitsValues: true,
  hasStepOptions: true,
} as const;

/** Up to this size, a loop copies an input faster than the native calls do. */
const shortInputBytes = 64;

export function jobMessage(
  job: JobDescriptor,
  code: SlotCode,
  support: Pick<SlotSupport, "workerId" | "environmentOf" | "sandbox">,
): SlotJob {
  const { workerId: worker, environmentOf } = support;
  const variables = environmentOf(job)?.variables;
  const { id, task: name, labels, finalErrors, traceparent } = job;
  const trace = traceparent === undefined ? {} : { traceparent };
  const isMap = code.kind === "command" && resumeLabel in labels;
  return {
    kind: "job",
    job: id,
    name,
    code,
    labels,
    finalErrors,
    worker,
    answers: slotFlags.answers,
    ...trace,
    ...(code.kind === "command" && { cpus: fullCpus(job.needs.amounts), queue: job.queue }),
    ...(isMap && job.featureLevel >= namedFilesLevel && { recordsFiles: true }),
    ...(job.cache && { isCached: true }),
    ...(variables && { variables }),
    ...hereFields(code, support.sandbox !== undefined),
  };
}

/**
 * The slot reads the saved variables, because a shared disk may hang, unless its sandbox hides them. A slot of 0.11.0
 * would run the command without them, so it finds none in the usual place.
 */
function hereFields(code: SlotCode, isSandboxed: boolean): Partial<SlotJob> {
  const reference = code.kind === "command" ? code.env[savedVariablesName] : undefined;
  if (code.kind !== "command" || reference === undefined) return {};
  return {
    code: { ...code, argv: ["/restart this worker, whose Skein has been downgraded"] },
    here: { argv: code.argv, ...(isSandboxed && { saved: readVariables(reference) }) },
  };
}

/** The attempts of a function may belong to any jobs. Those of a command belong to the last `jobMessage`. */
export function giveMessage(
  { seq: first, job, given: { round } }: SentAttempt,
  sent: readonly SentAttempt[],
  passes?: TaskTokens,
): SlotGive {
  return {
    kind: "give",
    first,
    tasks: sent.map(({ given }) => given.task),
    attempts: sent.map(({ given }) => given.attempt),
    fences: sent.map(({ given }) => given.fence),
    inputs: inputsOf(sent),
    ...(sent.some(({ given }) => given.attempt > 1) && {
      failures: sent.map(({ given }) => given.failures ?? 0),
    }),
    ...(sent.some(({ given }) => given.origin) && {
      origins: sent.map(({ given }) => given.origin ?? null),
    }),
    ...(sent.some(({ given }) => given.attempt > 1 || given.origin || given.hasHistory) && {
      histories: sent.map(historyOf),
    }),
    ...(job.code.kind !== "command" && { jobs: JSON.stringify(jobsAmong(sent)) }),
    ...(passes && { passes: sent.map((entry) => taskTokenOf(entry, passes)) }),
    ...(round && {
      round: {
        ...round,
        amounts: job.needs.amounts,
        attemptsMax: job.attemptsMax,
        prepareMs: prepareMsOf(job),
      },
    }),
  };
}

export function batchesAmong(sent: readonly SentAttempt[]): NonNullable<SlotGive["batches"]> {
  return sent.flatMap(({ seq, given }) => {
    if (given.batch?.head !== given) return [];
    const { order } = given.batch;
    const members = order.members.map(({ input, ...member }) => ({
      ...member,
      ...(input && { input: Buffer.from(input).toString() }),
    }));
    return [{ ...order, members, seq }];
  });
}

function historyOf({ job, given }: SentAttempt): boolean | null {
  return given.hasHistory ?? (job.featureLevel < historyLevel ? null : false);
}

function prepareMsOf({ environment }: JobDescriptor): number {
  const layers = environment?.layers ?? [];
  return layers.reduce((sum, { timeoutMs = limits.prepareMs }) => sum + timeoutMs, 0);
}

function inputsOf(sent: readonly SentAttempt[]): Uint8Array {
  let bytes = 0;
  for (const { given } of sent) bytes += given.input.length + 1;
  const inputs = new Uint8Array(bytes);
  let offset = 0;
  for (const { given } of sent) {
    copyLine(given.input, inputs, offset);
    offset += given.input.length;
    inputs[offset++] = 10;
  }
  return inputs;
}

/** Copies an input and blanks its newlines. In JSON they are whitespace, but here they would end the input. */
function copyLine(input: Uint8Array, into: Uint8Array, offset: number): void {
  if (input.length <= shortInputBytes) {
    for (let i = 0; i < input.length; i++)
      into[offset + i] = input[i] === 10 ? 32 : (input[i] ?? 0);
    return;
  }
  into.set(input, offset);
  // A Buffer searches many times faster than a Uint8Array.
  const bytes = Buffer.from(input.buffer, input.byteOffset, input.length);
  for (let at = bytes.indexOf(10); at >= 0; at = bytes.indexOf(10, at + 1)) into[offset + at] = 32;
}

function jobsAmong(sent: readonly SentAttempt[]): GivenJob[] {
  const jobs: GivenJob[] = [];
  let at = 0;
  for (let job = sent[0]?.job; job; job = sent[at]?.job) {
    const { id, task, labels, finalErrors, traceparent = null, attemptsMax, isHook = null } = job;
    const from = at;
    while (sent[at]?.job.id === id) at++;
    jobs.push([
      at - from,
      id,
      task,
      labels,
      finalErrors,
      traceparent,
      attemptsMax,
      isHook,
      slotFlags.stepsVersion,
      job.queue,
      job.createdWall,
      job.callerId,
      slotFlags.splitsValues,
      job.timeouts.runMs,
      slotFlags.hasStepOptions,
      job.featureLevel,
      true,
      job.tenant ?? (namesTenants(job) ? "" : null),
    ]);
  }
  return jobs;
}

function taskTokenOf({ job, given: { task, attempt } }: SentAttempt, passes: TaskTokens) {
  return { url: passes.url, token: passes.sign({ job: job.number, task, attempt }) };
}
