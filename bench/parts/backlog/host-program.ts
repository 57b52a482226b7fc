/** The application that enqueues a backlog and runs it. It has its own process, so that its work does not delay the prober. */
import { openSync, writeSync } from "node:fs";
import { createProducer, SkeinError } from "skein/producer";
import { createWorker, defineTask } from "skein/worker";
import { serveParent } from "../../lib/program.ts";
import { jobOf, type Input, type Load } from "./jobs.ts";
import { lineOf } from "./ledger.ts";

export interface Access {
  readonly url: string;
  readonly token: string;
}

/** A refusal that outlasts this counts as final. */
const callTimeout = "1m";
const concurrency = 200;
const ping = defineTask({ name: "ping", queue: "other", run: (n: number) => n });
let producer: ReturnType<typeof createProducer> | undefined;
const progress = { attempts: 0, succeeded: 0 };
let ledger = -1;
/** `ctx.attempt` would not do, because it also counts assignments that never started. */
const failedOnce = new Set<string>();

const letter = defineTask({
  name: "letter",
  run(input: Input, ctx) {
    const fails = input.fails === true && !failedOnce.has(ctx.id);
    if (fails) failedOnce.add(ctx.id);
    writeSync(ledger, lineOf(ctx.id, input, fails ? "failed" : "ran"));
    progress.attempts++;
    if (fails) throw new Error("The provider is unavailable.");
    progress.succeeded++;
  },
});

const methods = {
  /** A producer can enqueue a task only after a worker has declared it. */
  async declare(access: Access): Promise<void> {
    const worker = createWorker({ app: "bench", ...access }).handle(letter);
    await worker.start();
    await worker.close();
  },

  /** Returns the numbers of the jobs that were refused, with the reason. */
  async enqueue(access: Access, load: Load, from: number, to: number) {
    producer ??= createProducer({ ...access, callTimeout });
    try {
      await producer.enqueueMany(
        Array.from({ length: to - from }, (_, i) => jobOf(load, from + i)),
      );
      return null;
    } catch (error) {
      if (!isRefusal(error)) throw error;
      const { failed = [] } = error.details;
      if (failed.length === 0 || !failed.every((one) => isRefusal(one.error))) throw error;
      return { numbers: failed.map(({ index }) => from + index), reason: error.message };
    }
  },

  /** Returns the milliseconds from each enqueue to its result, on a worker that runs only another queue. */
  async loneJobs(access: Access, count: number): Promise<number[]> {
    const worker = createWorker({ app: "other", ...access, callTimeout }).handle(ping);
    await worker.start();
    const times: number[] = [];
    for (let n = 0; n < count; n++) {
      const began = performance.now();
      const { id } = await worker.jobs.enqueue("ping", n);
      const result = await worker.jobs.job("ping", id).result();
      if (result !== n) throw new Error(`lone job ${n} returned ${result}`);
      times.push(performance.now() - began);
    }
    await worker.close();
    return times;
  },

  async work(access: Access, ledgerFile: string): Promise<void> {
    ledger = openSync(ledgerFile, "a");
    const worker = createWorker({ app: "bench", ...access }).handle(letter);
    worker.on("problem", ({ message }) => console.error("worker:", message));
    await worker.setConcurrency({ queue: "default" }, concurrency).start();
  },

  progress: () => progress,
};
export type HostProgram = typeof methods;

serveParent(methods);

/** After these statuses, a job is known not to exist. */
function isRefusal(error: unknown): error is SkeinError {
  return error instanceof SkeinError && [429, 507].includes(error.kind.status);
}
