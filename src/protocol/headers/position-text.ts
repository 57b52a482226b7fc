// Positions in HTTP headers: those in the journal (Skein-Position, Skein-Seen), and that of a task (Skein-Step).

import type { JournalPosition } from "../model.ts";

/** The newest batch that the response may be based on. */
export const positionHeader = "skein-position";
/** The newest position that the client has received. */
export const seenHeader = "skein-seen";
/** The step of a value that a task has saved. */
export const stepHeader = "skein-step";

export function positionText({ term, incarnation, index }: JournalPosition): string {
  return `${term}.${incarnation}.${index}`;
}

/** Returns undefined if the header is missing or malformed. */
export function parsePositionText(text: unknown): JournalPosition | undefined {
  const [, term, incarnation = "", index] = pattern.exec(String(text)) ?? [];
  if (term === undefined) return undefined;
  return { term: Number(term), incarnation, index: Number(index) };
}

const pattern = /^(\d{1,15})\.([0-9a-zA-Z]{1,64})\.(\d{1,15})$/;
