/** What every instance of a production day does, whichever system runs its jobs. */
import { setTimeout as sleep } from "node:timers/promises";
import { inputOf, ordinaryMs, type Input } from "./application.ts";
import { monotonicMs } from "./clock.ts";
import { note } from "./task-notes.ts";

/** A `flow` is a workflow of five steps. */
export type Kind = "job" | "flow";

export interface Settings {
  readonly url: string;
  /** The instance with the number 0 starts before the others. */
  readonly number: number;
  /** The cluster may start one job of the backlog in this time. */
  readonly backlogSeconds: number;
}

export interface Queues {
  enqueue(kind: Kind, input: Input): Promise<unknown>;
  fillBacklog(inputs: Input[]): Promise<unknown>;
}

export interface Sent {
  readonly sentAt: number;
  readonly enqueueMs: number;
}

/** The concurrency of each queue in each instance. This is Skein's default. */
export const concurrency = 10;

/** The work of a job or a step. It writes to the ledger, which is a file that no system knows about. */
export function runEffect({ n }: Input, step = 0): Promise<number> {
  note(n, step, monotonicMs());
  return sleep(ordinaryMs, n);
}

export function instanceOf(open: (settings: Settings) => Promise<Queues>) {
  let queues: Queues;
  return {
    async start(settings: Settings): Promise<void> {
      queues = await open(settings);
    },

    async enqueue(kind: Kind, n: number): Promise<Sent> {
      const sentAt = monotonicMs();
      await queues.enqueue(kind, inputOf(n));
      return { sentAt, enqueueMs: monotonicMs() - sentAt };
    },

    /** The jobs of the backlog have negative numbers. */
    async fillBacklog(jobs: number): Promise<void> {
      await queues.fillBacklog(Array.from({ length: jobs }, (_, i) => inputOf(-1 - i)));
    },
  };
}
export type Instance = ReturnType<typeof instanceOf>;
