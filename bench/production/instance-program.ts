/** An instance of a production day that uses Skein: a hosted worker that finds its master through the database. */
import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { createWorker, defineTask, type Producer } from "skein/worker";
import { keyOf, stepsEach, type Input } from "../application.ts";
import { instanceOf, runEffect, type Queues, type Settings } from "../instance.ts";
import { serveParent } from "../program.ts";

const run = (input: Input) => runEffect(input);
const job = defineTask({ name: "job", run });
const backlog = defineTask({ name: "backlog", queue: "backlog", run });

const flow = defineTask({
  name: "flow",
  async run(input: Input, ctx) {
    for (let step = 0; step < stepsEach; step++)
      await ctx.step(`step-${step}`, () => runEffect(input, step));
    return input.n;
  },
});

const loop = defineTask({
  name: "loop",
  async run(rounds: number, ctx) {
    for (let round = 0; round < rounds; round++) {
      await ctx.step(`step-${round}`, () => "x".repeat(1_000));
      await ctx.sleep(`sleep-${round}`, 10);
    }
  },
});

let jobs: Producer;

async function open({ url, backlogSeconds }: Settings): Promise<Queues> {
  const worker = createWorker({ app: "bench", version: "1", database: url });
  for (const task of [job, backlog, flow]) worker.handle(task);
  worker.handle(loop).on("problem", ({ message }) => console.error("skein:", message));
  await worker.start();
  jobs = worker.jobs;
  return {
    enqueue: (kind, input) => jobs.enqueue(kind, input, { id: keyOf(input.n) }),
    async fillBacklog(inputs) {
      await jobs.queue?.("backlog").set({ rate: `1/${backlogSeconds}s` });
      await jobs.enqueueMany(inputs.map((input) => ({ task: "backlog", input })));
    },
  };
}

const methods = {
  ...instanceOf(open),

  /** Enqueues into a full queue, 30 ms apart, and gives up on all calls after `ms`. */
  async overfill(calls: number, ms: number): Promise<void> {
    await jobs.queue?.("backlog").set({ queuedMax: 1 });
    const signal = AbortSignal.timeout(ms);
    setMaxListeners(0, signal);
    const send = (at: number) =>
      sleep(30 * at).then(() => jobs.enqueue("backlog", null, { signal }));
    const results = await Promise.allSettled(Array.from({ length: calls }, (_, at) => send(at)));
    if (results.some(({ status }) => status === "fulfilled"))
      throw new Error("a full queue accepted a job");
  },

  async runLoop(rounds: number): Promise<void> {
    const { id } = await jobs.enqueue("loop", rounds);
    await jobs.job("loop", id).result();
  },
};
export type SkeinInstance = typeof methods;

serveParent(methods);
