// Builds tar archives entry by entry, including those that no folder would give.

import { encodeHeader, entryType, paddingOf, type TarEntry } from "./format.ts";

export type TestEntry = Partial<TarEntry> & { readonly path: string; readonly text?: string };

export function archiveOf(...entries: readonly TestEntry[]): Buffer {
  const pieces = entries.flatMap(({ text = "", ...entry }) => {
    const body = Buffer.from(text);
    const type = entry.target === undefined ? entryType.file : entryType.link;
    const whole = { type, size: body.length, mode: 0o644, age: 0, target: "", ...entry };
    return [encodeHeader(whole), body, Buffer.alloc(paddingOf(body.length))];
  });
  return Buffer.concat([...pieces, Buffer.alloc(1_024)]);
}
