// Tracks whether a master has rejected this browser's session.

let loggedOut = false;
let reason: string | undefined;
const listeners = new Set<() => void>();

export const isLoggedOut = (): boolean => loggedOut;

/** The master's sentence, if the session's token has ended. */
export const whyLoggedOut = (): string | undefined => reason;

export function noteLoggedOut(why?: string): void {
  if (loggedOut) return;
  loggedOut = true;
  reason = why;
  for (const listener of listeners) listener();
}

export function subscribeLogin(listener: () => void): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}
