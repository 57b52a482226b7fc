// An executor that looks up cached results on the leader before it passes attempts to a slot. It is the outermost
// executor, so a cache hit builds no environment and fetches no input files. Jobs without caching pass through.

import { unlessAborted } from "../../lib/abort.ts";
import type { CacheAnswer } from "../../protocol/compute/cache-routes.ts";
import { keyedVariablesName, reuseWarningMark } from "../../protocol/compute/cache.ts";
import type { CacheOrigin } from "../../protocol/compute/facts.ts";
import { limits } from "../../protocol/limits.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import type { CommandResult } from "../../protocol/model.ts";
import { decodeStored, storedBit } from "../../protocol/outcome-block.ts";
import type { WorkerData } from "../data/worker-data.ts";
import type { Executor, SlotAttempt } from "../slots/executor.ts";
import type { SlotSupport } from "../slots/parent/slot-support.ts";
import { CommandStdout } from "../slots/common/command-stdout.ts";
import { type Print, SecretMask } from "../secrets/secret-mask.ts";
import { secretsIn } from "../secrets/secret-variables.ts";
import { CacheAnswers, type CacheAnswersOptions } from "./cache-answers.ts";
import { unkeyedVariables } from "./cache-key.ts";
import { CacheSlot, type CacheLookup } from "./cache-slot.ts";

export interface CacheParts extends Omit<CacheAnswersOptions, "clock"> {
  readonly data: Pick<WorkerData, "results" | "inputs">;
  readonly support: Pick<SlotSupport, "clock" | "log" | "logs">;
}

export function withCache(executor: Executor, parts: CacheParts): Executor {
  const answers = new CacheAnswers({ ...parts, clock: parts.support.clock });
  return {
    start: (job, id, handlers) =>
      job.cache
        ? new CacheSlot(handlers, {
            start: (inner) => executor.start(job, id, inner),
            find: (questions) => find(parts, job, (signal) => answers.find(questions, signal)),
          })
        : executor.start(job, id, handlers),
  };
}

async function find(
  parts: CacheParts,
  job: JobDescriptor,
  ask: (signal: AbortSignal) => Promise<readonly (CacheAnswer | undefined)[]>,
) {
  const { clock, log } = parts.support;
  const late = new AbortController();
  const { signal } = late;
  const stopTimer = clock.after(limits.cacheAnswerMs, () => late.abort(new Error("timed out")));
  try {
    const found = (await ask(signal)).map((answer) => prepare(parts, job, answer, signal));
    return await unlessAborted(Promise.all(found), signal);
  } catch (error) {
    log.warn("cache lookup failed; running the tasks", { error });
    return [];
  } finally {
    stopTimer();
  }
}

async function prepare(
  { data, support: { logs } }: CacheParts,
  { code: { kind } }: JobDescriptor,
  answer: CacheAnswer | undefined,
  signal: AbortSignal,
): Promise<CacheLookup> {
  if (!answer || "miss" in answer) return answer ?? { miss: { why: "unanswered" } };
  const { origin, code, payloads } = answer;
  const value = Buffer.from(answer.value, "base64");
  const stored = code === storedBit ? decodeStored(value) : undefined;
  const json = kind === "command" && (stored ? await data.inputs.payload(stored, signal) : value);
  const result: Partial<CommandResult> = json ? JSON.parse(Buffer.from(json).toString()) : {};
  const take = (given: SlotAttempt) => {
    const { task, attempt } = given;
    const job = given.job.id;
    let logBytes = 0;
    const print: Print = (stream, bytes, unmasked) => {
      logBytes += logs.appendTo({ job, task, attempt }, { stream, bytes, unmasked });
    };
    for (const hash of payloads.concat(stored?.hash ?? [])) data.results.refer(hash);
    const warning = variableWarning(given, origin);
    if (warning !== undefined) print("stderr", Buffer.from(warning));
    if (result.stdout)
      new CommandStdout(maskOf(given.job), print).push(Buffer.from(result.stdout), true);
    logs.ended(job, task, attempt);
    const files = payloads.length > 0 && { payloads };
    return { task, attempt, code, value, micros: 0, logBytes, ...files };
  };
  return { origin, take };
}

const masks = new WeakMap<JobDescriptor, SecretMask>();

function maskOf(job: JobDescriptor): SecretMask {
  const own = job.code.kind === "command" ? job.code.env : {};
  const mask = masks.get(job) ?? new SecretMask([...secretsIn(process.env), ...secretsIn(own)]);
  masks.set(job, mask);
  return mask;
}

/**
 * Any program may read a variable undetected, so a job's first hit warns if the result was computed with another value.
 */
function variableWarning(given: SlotAttempt, origin: CacheOrigin): string | undefined {
  const { job, task } = given;
  const { code } = job;
  if (code.kind !== "command") return undefined;
  const [name] = origin.task === task ? [] : unkeyedVariables(given);
  if (name === undefined || !isFirstWarning(job, name)) return undefined;
  return `${reuseWarningMark}that were computed with a different $${name}. If the program reads this variable, add --env ${keyedVariablesName}=${name}.\n`;
}

const warnedMax = 1_000;
const warned = new Set<string>();

/** This remembers the job's id, because every start message brings a new descriptor. */
function isFirstWarning({ id }: JobDescriptor, subject: string): boolean {
  const key = `${id} ${subject}`;
  if (warned.has(key)) return false;
  if (warned.size >= warnedMax) warned.clear();
  warned.add(key);
  return true;
}
