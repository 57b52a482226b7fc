// A position of the journal as a header: Skein-Position in answers, Skein-Seen in requests.

import type { JournalPosition } from "./model.ts";

/** Of an answer: the newest batch that it may rest on. */
export const positionHeader = "skein-position";
/** Of a request: the newest position that this client was told. */
export const seenHeader = "skein-seen";

export function positionText({ term, incarnation, index }: JournalPosition): string {
  return `${term}.${incarnation}.${index}`;
}

/** Undefined when it is none: then nothing is known. */
export function parsePositionText(text: unknown): JournalPosition | undefined {
  const [, term, incarnation = "", index] = pattern.exec(String(text)) ?? [];
  if (term === undefined) return undefined;
  return { term: Number(term), incarnation, index: Number(index) };
}

const pattern = /^(\d{1,15})\.([0-9a-zA-Z]{1,64})\.(\d{1,15})$/;
