// Splits input lines into parts of at most 256 KiB, at line ends (K1). Lines are counted and measured, but
// never parsed. Each part names the files in its lines, so that they stay as long as the job needs them.

import { crc32 } from "node:zlib";
import type { PartInput } from "../../../core/jobs/create.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { filesIn, isReferenceLine, withFiles } from "../../../protocol/lines.ts";

const newline = 10;
const carriageReturn = 13;
const shortLineBytes = 48;

interface Cut {
  readonly from: number;
  readonly to: number;
  readonly count: number;
}

/** `payloads` are the hashes that the lines refer to. They are recorded with the first part. */
export function toParts(lines: Uint8Array, payloads: readonly string[]): PartInput[] {
  const whole = withLineEnd(lines);
  return cutLines(whole).map(({ from, to, count }, i) => {
    const bytes = whole.subarray(from, to);
    return { bytes, count, sum: crc32(bytes), payloads: withFiles(i === 0 ? payloads : [], bytes) };
  });
}

/** Validates a part that the client has already cut. */
export function toPart(lines: Uint8Array, payloads: readonly string[]): PartInput {
  const whole = withLineEnd(lines);
  const cuts = cutLines(whole);
  if (whole.length > limits.partBytesMax || cuts.length > 1) {
    throw new SkeinError("too_large", `A part can have at most ${limits.partBytesMax} bytes.`, {
      hint: "Split the inputs into smaller parts at line boundaries.",
    });
  }
  return {
    bytes: whole,
    count: cuts[0]?.count ?? 0,
    sum: crc32(whole),
    payloads: withFiles(payloads, whole),
  };
}

function withLineEnd(lines: Uint8Array): Uint8Array {
  if (lines.length === 0 || lines[lines.length - 1] === newline) return lines;
  const whole = new Uint8Array(lines.length + 1);
  whole.set(lines);
  whole[lines.length] = newline;
  return whole;
}

function cutLines(bytes: Uint8Array): Cut[] {
  const cuts: Cut[] = [];
  let from = 0;
  let start = 0;
  let count = 0;
  let task = 0;
  while (start < bytes.length) {
    const end = lineEnd(bytes, start);
    checkLine(bytes, start, end, task);
    const next = end + 1;
    if (next - from > limits.partBytesMax) {
      cuts.push({ from, to: start, count });
      from = start;
      count = 0;
    }
    count++;
    task++;
    start = next;
  }
  if (count > 0) cuts.push({ from, to: start, count });
  if (task > limits.tasksPerJobMax) {
    throw new SkeinError("too_large", `A job can have at most ${limits.tasksPerJobMax} tasks.`, {
      hint: "Use several jobs.",
    });
  }
  return cuts;
}

/** The bytes must end with a newline. A loop is faster on short lines, and a native search on long ones. */
function lineEnd(bytes: Uint8Array, start: number): number {
  const shortEnd = start + shortLineBytes;
  for (let i = start; i < shortEnd; i++) if (bytes[i] === newline) return i;
  return bytes.indexOf(newline, shortEnd);
}

function checkLine(bytes: Uint8Array, start: number, end: number, task: number): void {
  if (end === start || (end === start + 1 && bytes[start] === carriageReturn)) {
    throw new SkeinError("bad_line", `Line ${task + 1} of the inputs is empty.`);
  }
  if (end - start > limits.inlineBytesMax && !listsFiles(bytes.subarray(start, end))) {
    const message = `Input ${task} is ${end - start} bytes, which exceeds the limit of ${limits.inlineBytesMax}.`;
    throw new SkeinError("too_large", message, {
      hint: `Store it with PUT /v1/payloads/{hash} and send @{"stored":{"hash":…,"size":…}}.`,
    });
  }
}

/** The line of a stored input may fill a whole part with the list of its files. */
function listsFiles(line: Uint8Array): boolean {
  return isReferenceLine(line) && line.length < limits.partBytesMax && filesIn(line).length > 0;
}
