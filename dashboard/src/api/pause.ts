// Pauses and resumes automatic refetching. A reload always shows current data.

import { focusManager } from "@tanstack/react-query";

let paused = false;
const listeners = new Set<() => void>();

export const isPaused = (): boolean => paused;

export function setPaused(next: boolean): void {
  paused = next;
  // Treat a paused page as hidden: intervals stop, and stale queries are refetched on resume.
  focusManager.setFocused(next ? false : undefined);
  for (const listener of listeners) listener();
}

export function subscribePaused(listener: () => void): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}
