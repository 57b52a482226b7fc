/** What the cases ask of a caller. Arguments and results are JSON, so that a task can make the calls too. */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Producer, StreamItem } from "skein/producer";

export interface Api {
  /** A read over HTTP, of a job that `enqueue` has created. */
  view(id: string): Promise<unknown>;
  enqueue(id: string): Promise<unknown>;
  /** Enqueues the jobs `numbered(id)` without waiting in between, and returns `created` for each. */
  burst(id: string): Promise<unknown>;
  send(id: string): Promise<unknown>;
  deleteAll(queue: string): Promise<unknown>;
  retryAll(queue: string): Promise<unknown>;
  result(id: string): Promise<unknown>;
  stream(id: string): Promise<unknown>;
  /** Runs the steps `numbered("step")`, each of which appends its name to this file. */
  steps(ledger: string): Promise<unknown>;
}

export const numbered = (name: string, length = 10): string[] =>
  Array.from({ length }, (_, i) => `${name}-${i}`);

/** A job with this option does not run during a test. */
export const parked = { delay: "1h" } as const;

type Jobs = Pick<Producer, "enqueue" | "job" | "queue">;

export function apiOf(jobs: Jobs, callTimeout?: number): Omit<Api, "steps"> {
  const limit = { callTimeout };
  return {
    view: async (id) => (await jobs.job("idle", id).view(limit)).id,
    enqueue: (id) => jobs.enqueue("idle", null, { id, ...parked, ...limit }),
    async burst(burst) {
      const calls = [];
      for (const id of numbered(burst)) {
        const call = jobs.enqueue("idle", null, { id, labels: { burst }, ...parked, ...limit });
        calls.push(call.then(({ created }) => created, String));
        await nextTurn();
      }
      return Promise.all(calls);
    },
    send: (id) => jobs.job("idle", id).send("paid", true, limit),
    deleteAll: (queue) => jobs.queue(queue).delete({ state: "delayed" }, limit),
    retryAll: (queue) => jobs.where({ tenant: queue }).retry(limit),
    result: (id) => jobs.job("gated", id).result(limit),
    stream: (id) => valuesOf(jobs.job("gated", id).stream()),
  };
}

export async function valuesOf(items: AsyncIterable<StreamItem> | StreamItem[]) {
  const values: unknown[] = [];
  for await (const item of items) values.push(item.kind === "value" ? item.value : item);
  return values;
}
