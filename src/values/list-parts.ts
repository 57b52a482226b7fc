// The results of an `invokeAll` that are too large for one value. They are stored as several lists, and the step's
// value is an index of those (Q39).
//
// The index is deliberately not JSON, because a worker of 0.11.0 would mistake any JSON for the results. It refers to
// each payload by a File tag, so that the masters retain the payload with the job.

import type { StoredPayload } from "../protocol/model.ts";

type Payload = Pick<StoredPayload, "hash" | "size">;

const prefix = "parts ";

/** `files` are the files inside the parts. */
export function indexOfParts(parts: readonly Payload[], files: readonly Payload[]): string {
  const tagOf = ({ hash, size }: Payload) => ({ $skein: "File", hash, size });
  return prefix + JSON.stringify({ parts: parts.map(tagOf), files: files.map(tagOf) });
}

/** Returns a reference line for each part, or undefined if the text is an ordinary value. */
export function partsIn(text: string): string[] | undefined {
  if (!text.startsWith(prefix)) return undefined;
  // The cast is safe, because `indexOfParts` wrote this text.
  const { parts } = JSON.parse(text.slice(prefix.length)) as { parts: Payload[] };
  return parts.map(({ hash, size }) => `@${JSON.stringify({ stored: { hash, size } })}`);
}
