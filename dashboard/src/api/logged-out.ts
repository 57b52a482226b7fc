// Tracks whether this browser's session is over.

export interface LoggedOut {
  /** The master's sentence, if it has ended the session or its token. */
  readonly why?: string | undefined;
  /** The user has clicked Log out in this tab, which has yet to tell the cluster. */
  readonly isLeaving?: true;
}

let state: LoggedOut | undefined;
const listeners = new Set<() => void>();

export const loggedOut = (): LoggedOut | undefined => state;

export function noteLoggedOut(how: LoggedOut = {}): void {
  if (state) return;
  state = how;
  for (const listener of listeners) listener();
}

export function subscribeLogin(listener: () => void): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}
