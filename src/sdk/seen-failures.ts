// Notifies an attempt when its task observes the failure of a child. Such a failure is final once the task continues past
// it (F2).

import type { Client } from "../client/index.ts";

const listeners = new WeakMap<Client, (job: string) => void>();

export function onFailureSeen(client: Client, listener: (job: string) => void): void {
  listeners.set(client, listener);
}

/** Call this before the caller learns that the job has not succeeded. */
export function sawFailure(client: Client, job: string): void {
  listeners.get(client)?.(job);
}
