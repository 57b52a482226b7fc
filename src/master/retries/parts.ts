// Makes the parts of a retry from the archive. They are deterministic, so a repeated request can resume the job.

import { crc32 } from "node:zlib";
import type { PartInput } from "../../core/jobs/create.ts";
import type { StepsCopy } from "../../core/steps/copy.ts";
import { limits } from "../../protocol/limits.ts";
import {
  withFiles,
  isReferenceLine,
  splitLines,
  type ReferenceLine,
} from "../../protocol/lines.ts";
import type { Archive } from "../storage/archive/archive.ts";
import type { Master } from "../wiring/parts.ts";
import { packedCopy } from "../records/retry-copy.ts";
import { jobIsGone } from "../storage/store-error.ts";
import type { RetryPlan } from "./plan.ts";

export interface RetryPart extends PartInput {
  /** The size of its inputs and records. */
  readonly size: number;
}

/** Each part also lists `pieces`, the payloads that commands read on stdin. */
export async function* partsOf(
  master: Master,
  plan: RetryPlan,
  pieces: readonly string[],
): AsyncGenerator<RetryPart> {
  let lines: Uint8Array[] = [];
  let steps: StepsCopy[] = [];
  let size = 0;
  for await (const [first, inputs] of inputsOf(master.archive, plan)) {
    for (const [n, line] of inputs.entries()) {
      const reading = plan.recordsOf(first + n);
      const records = reading ? await reading : [];
      const copy = records.length > 0 ? await packedCopy(master, records) : undefined;
      const more = line.length + (copy ? JSON.stringify(copy).length : 0);
      if (size > 0 && size + more > limits.partBytesMax) {
        yield { ...partOf(lines, pieces), steps, size };
        [lines, steps, size] = [[], [], 0];
      }
      if (copy) steps.push({ at: lines.length, ...copy });
      lines.push(line);
      size += more;
    }
  }
  if (lines.length > 0) yield { ...partOf(lines, pieces), steps, size };
}

/** Yields the input lines of consecutive tasks, with the number of the first. */
async function* inputsOf(
  archive: Archive,
  { source: { number: job }, tasks }: RetryPlan,
): AsyncGenerator<readonly [first: number, lines: Uint8Array[]]> {
  for (let i = 0; i < tasks.length;) {
    const first = tasks[i] ?? 0;
    let count = 1;
    while (tasks[i + count] === first + count) count++;
    const found = await archive.inputs(job, first, count);
    if (found.count === 0) {
      if ((await archive.job(job)).length === 0) throw jobIsGone();
      throw new Error(`the input of task ${job}/${first} is missing from the archive`);
    }
    const offsets = splitLines(found.bytes, found.count);
    const lineAt = (_: unknown, n: number) => found.bytes.subarray(offsets[n], offsets[n + 1]);
    yield [first, Array.from({ length: found.count }, lineAt)];
    i += found.count;
  }
}

function partOf(lines: readonly Uint8Array[], pieces: readonly string[]): PartInput {
  const bytes = new Uint8Array(Buffer.concat(lines));
  const payloads = withFiles(
    [...lines.filter(isReferenceLine).flatMap(storedIn), ...pieces],
    bytes,
  );
  return { bytes, count: lines.length, sum: crc32(bytes), payloads };
}

function storedIn(line: Uint8Array): string[] {
  const reference = JSON.parse(Buffer.from(line.subarray(1)).toString()) as ReferenceLine;
  return "stored" in reference ? [reference.stored.hash] : [];
}
