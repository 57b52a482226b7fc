// Task inputs are newline-terminated lines of JSON. A master splits them at newlines and never parses them
// (K2). A line that starts with "@" is a reference, which the worker resolves before a slot sees it (see
// `ReferenceLine`).

const newline = 10;
const at = 64;

/** Returns count + 1 line offsets, the last of which is the end. Throws if the count is wrong. */
export function splitLines(
  bytes: Uint8Array,
  count: number,
  offsets: Uint32Array = new Uint32Array(count + 1),
): Uint32Array {
  let offset = 0;
  for (let i = 0; i < count; i++) {
    const end = bytes.indexOf(newline, offset);
    if (end < 0) throw new RangeError(`${count} lines were announced, but ${i} were found`);
    offset = end + 1;
    offsets[i + 1] = offset;
  }
  if (offset !== bytes.length) throw new RangeError(`more than the ${count} announced lines`);
  return offsets;
}

export function countLines(bytes: Uint8Array): number {
  let count = 0;
  for (let i = bytes.indexOf(newline); i >= 0; i = bytes.indexOf(newline, i + 1)) count++;
  return count;
}

export function isReferenceLine(line: Uint8Array): boolean {
  return line[0] === at;
}

/**
 * The JSON after "@". With `stored`, the input itself is a stored payload. Otherwise `value` is the input,
 * and the worker replaces each `{"$skein": n}` in it with the results that `refs[n]` refers to.
 */
export type ReferenceLine =
  | { readonly stored: { readonly hash: string; readonly size: number } }
  | { readonly value: unknown; readonly refs: readonly OutputRef[] };

/** Refers to another job's results: one task's, or all of them as an array in task order. */
export interface OutputRef {
  readonly job: string;
  readonly task?: number;
}
