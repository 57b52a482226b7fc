// Tracks whether a master has rejected this browser's session.

import { onLogin } from "./session.ts";

let loggedOut = false;
const listeners = new Set<() => void>();

export const isLoggedOut = (): boolean => loggedOut;

export function noteLoggedOut(): void {
  if (loggedOut) return;
  loggedOut = true;
  onLogin(() => location.reload());
  for (const listener of listeners) listener();
}

export function subscribeLogin(listener: () => void): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}
