// Asks whether a worker that has stopped may have the last copy of a needed blob (B14).

import type { Client, WorkerView } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { SkeinError } from "../../protocol/errors.ts";

export const pollMs = 200;
/** How long a master may take to notice that a worker has stopped. */
const noticeMs = 3_000;

/** Also true if the leader has not counted in time. */
export async function hasLastCopies(client: Client, name: string): Promise<boolean> {
  const count = async () => (await fetchWorker(client, name))?.lastCopies;
  await soon(async () => (await count()) !== null);
  return (await count()) !== undefined;
}

export function fetchWorker(client: Client, name: string): Promise<WorkerView | undefined> {
  return client.worker(name, { strong: true }).catch((error: unknown) => {
    if (error instanceof SkeinError && error.code === "not_found") return undefined;
    throw error;
  });
}

export async function soon(holds: () => Promise<boolean>, boundMs = noticeMs): Promise<boolean> {
  for (const endAt = performance.now() + boundMs; !(await holds()); await delay(pollMs)) {
    if (performance.now() > endAt) return false;
  }
  return true;
}
