// Adds to each job of a list what distinguishes small jobs: a preview of its input and its error, or its complete values.

import { timeoutSignal } from "../../../lib/deadline.ts";
import { shownInput, toPlain } from "../../../values/decode.ts";
import { fitsStack } from "../../../text/exact-json.ts";
import { withoutSpellings } from "../../../protocol/data/spellings.ts";
import { mayHaveTags } from "../../../protocol/data/values.ts";
import { limits } from "../../../protocol/limits.ts";
import { isReferenceLine } from "../../../protocol/lines.ts";
import { previewCharsMax } from "../../../display/summary-text.ts";
import type { JobView } from "../../../protocol/views.ts";
import type { Archive } from "../../storage/archive/archive.ts";
import type { Master } from "../../wiring/parts.ts";
import { fitsHeap } from "../http/request-memory.ts";
import { outcomeError, storedOf } from "./outcome-json.ts";
import { withProgress } from "./progress.ts";
import { hooksQueue } from "../../../protocol/model/hooks.ts";
import { referredPayloads } from "./app-scope.ts";
import { triggerOf } from "../../records/hook-input.ts";

export async function withPreviews(
  archive: Pick<Archive, "jobPreviews">,
  jobs: readonly JobView[],
): Promise<JobView[]> {
  const previews = await archive.jobPreviews(jobs.map(({ number }) => number));
  return jobs.map((job, index) => {
    const { input, failure, retried } = previews[index] ?? {};
    const inputText = input?.length ? previewOf(input.subarray(0, -1)) : undefined;
    // A failed attempt explains only a job that is still being retried.
    const error = failure ?? (job.ended === null ? retried : undefined);
    const trigger = input && job.queue === hooksQueue ? triggerOf(plainOf(input)) : undefined;
    return {
      ...job,
      ...(inputText !== undefined && { inputText }),
      ...(trigger && { trigger }),
      ...(error && { error }),
    };
  });
}

/** Returns undefined for a command without an input, and for a reference. */
export function previewOf(line: Uint8Array): string | undefined {
  if (isReferenceLine(line)) return undefined;
  // A character has at most four bytes. A truncated character is dropped.
  const start = Buffer.from(line.subarray(0, 4 * previewCharsMax)).toString("utf8");
  const text = mayHaveTags(start)
    ? shownInput(Buffer.from(line).toString())
    : withoutSpellings(start);
  return text === "null" ? undefined : text.slice(0, previewCharsMax).replace(/\uFFFD$/, "");
}

/** This bounds the values that are read and discarded when a page ends early. */
const valuesAtOnce = 16;
const parsedAtOnceBytesMax = 1_024;
/** A page reads no further large input after this long, so that a slow store cannot make its call time out. */
const largeInputsMs = 1_000;

/** Returns as many of the jobs as fit into a page, and at least one. */
export async function withValues(master: Master, jobs: readonly JobView[]): Promise<JobView[]> {
  const page: JobView[] = [];
  const deadline = master.clock.now() + largeInputsMs;
  let bytes = 0;
  for (let from = 0; from < jobs.length; from += valuesAtOnce) {
    const some = jobs.slice(from, from + valuesAtOnce).map(async (job) => {
      if (job.tasks !== 1) return job;
      return { ...(await withProgress(master, job)), values: await valuesOf(master, job) };
    });
    for (const job of await Promise.all(some)) {
      if (job.app !== undefined && job.values?.omitted?.includes("input")) {
        if (page.length > 0 && master.clock.now() > deadline) return page;
        job.values = withInput(master, job.values, await readLargeInput(master, job));
      }
      bytes += Buffer.byteLength(JSON.stringify(job));
      if (bytes > limits.valuesPageBytesMax && page.length > 0) return page;
      page.push(job);
    }
  }
  return page;
}

type Values = NonNullable<JobView["values"]>;

/** The archive may be ahead of the view, whose state therefore decides which values apply. */
async function valuesOf(master: Master, { number, state, ended }: JobView): Promise<Values> {
  const { archive } = master;
  const [{ bytes: line }, { outcome, attempts }] = await Promise.all([
    archive.inputs(number, 0, 1),
    archive.task(number, 0),
  ]);
  const values: Values = {};
  const add = (name: "input" | "result", json: Uint8Array | undefined) => {
    values[name] = json && deferredPlainOf(master, json);
    if (values[name] === undefined) (values.omitted ??= []).push(name);
  };
  add("input", line.length === 0 || isReferenceLine(line) ? undefined : line);
  if (state === "succeeded")
    add("result", outcome && !storedOf(outcome) ? outcome.value : undefined);
  else if (ended !== null) values.error = outcome && outcomeError(outcome);
  else {
    const failed = attempts.findLast(({ charged }) => charged);
    values.error = failed && outcomeError({ ...failed, value: failed.error ?? new Uint8Array(0) });
  }
  return values;
}

/** This is below a producer's default `callTimeout`. */
const readMs = 3_000;

/** Reads the stored input of an enqueued or scheduled job (I16). Returns undefined for other jobs, and if that fails. */
export async function readLargeInput(master: Master, job: JobView): Promise<Buffer | undefined> {
  const { archive, relay, loop, clock } = master;
  const isScheduled = job.schedule !== undefined && job.app !== undefined && job.tasks === 1;
  if (!job.callerId && !isScheduled) return undefined;
  try {
    const [hash] = referredPayloads((await archive.inputs(job.number, 0, 1)).bytes);
    if (hash === undefined || !loop.peek(({ payloads }) => payloads.has(hash))) return undefined;
    const size = await relay.finder.size(hash, { silenceMsMax: limits.suspectAfterMs });
    if (size === undefined || size > limits.enqueueInputBytesMax) return undefined;
    return await relay.finder.bytes({ hash, size }, timeoutSignal(clock, readMs));
  } catch {
    // Omit only the input, because the rest of the job's view is needed most while the store is failing.
    return undefined;
  }
}

function withInput(master: Master, values: Values, json: Uint8Array | undefined): Values {
  const input = json && deferredPlainOf(master, json);
  if (input === undefined) return values;
  return { ...values, input, omitted: values.omitted?.includes("result") ? ["result"] : undefined };
}

/** Parsed JSON can take twenty times the memory of its text, so a page keeps the text until it is serialized. */
function deferredPlainOf({ memory }: Master, json: Uint8Array): unknown {
  if (json.length <= parsedAtOnceBytesMax) return plainOf(json);
  if (!fitsHeap(memory, Buffer.from(json).toString())) return undefined;
  return plainOf(json) === undefined ? undefined : { toJSON: () => plainOf(json) };
}

function plainOf(json: Uint8Array): unknown {
  try {
    if (json.length === 0) return null;
    const plain = toPlain(Buffer.from(json).toString());
    return fitsStack(plain) ? JSON.parse(plain) : undefined;
  } catch {
    // Masters do not parse what a submit sends. The caller lists the value as omitted.
    return undefined;
  }
}
