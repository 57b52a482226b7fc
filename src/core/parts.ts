// The input lines of a job's tasks. The state keeps them as they were submitted, until their part has ended.

import { splitLines } from "../protocol/lines.ts";
import { allocate, copyAs } from "./arrays.ts";
import { bytesOfPart, isLean } from "./columns.ts";
import { countInputs } from "./footprint.ts";
import { broken } from "./invariants.ts";
import type { Job, Part, State } from "./state.ts";
import { sumPart } from "./sums.ts";

/** A single line up to this size is kept as a string, which takes a fifth of the memory of two arrays. */
export const stringBytesMax = 512;

/** Copies the lines: they may be a view into a whole batch or request, which the state must not keep alive. */
export function keepLines(job: Job, lines: Uint8Array, count: number) {
  if (count === 1 && lines.length <= stringBytesMax && isLean(job)) {
    // `apply` takes any list of numbers, and a spread would be several times slower.
    return { bytes: String.fromCharCode.apply(null, lines as unknown as number[]), offsets: null };
  }
  const offsets = splitLines(lines, count, allocate(Uint32Array, count + 1));
  return { bytes: copyAs(Uint8Array, lines), offsets };
}

/** The lines of `count` tasks of one part, with their newlines. Undefined once the part has ended. */
export function inputsOf(job: Job, first: number, count = 1): Uint8Array | undefined {
  const part = partOf(job, first);
  if (!part || part.bytes === null) return undefined;
  if (typeof part.bytes === "string") return bytesIn(part.bytes);
  const at = first - part.first;
  return part.bytes.subarray(part.offsets?.[at], part.offsets?.[at + count]);
}

function bytesIn(line: string): Uint8Array {
  const bytes = new Uint8Array(line.length);
  for (let i = 0; i < line.length; i++) bytes[i] = line.charCodeAt(i);
  return bytes;
}

export function partOf(job: Job, task: number): Part | undefined {
  let low = 0;
  let high = job.parts.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    const part = job.parts[middle];
    if (part !== undefined && part.first + part.count <= task) low = middle + 1;
    else high = middle;
  }
  return job.parts[low];
}

/** Inputs leave the heap part by part, when all tasks of a part have ended and none has an undo that is due. */
export function dropInput(state: State, job: Job, task: number): void {
  const part = partOf(job, task) ?? broken(`part of task ${job.id}/${task} is missing`);
  sumPart(job, part, -1);
  part.left--;
  sumPart(job, part, 1);
  if (part.left > 0 || part.bytes === null) return;
  state.bytes -= bytesOfPart(part);
  countInputs(state, part, -1);
  part.bytes = null;
  part.offsets = null;
  state.bytes += bytesOfPart(part);
}
