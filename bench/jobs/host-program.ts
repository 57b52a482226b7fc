/** An application that runs jobs in its own process. It loads Skein only when it is told to. */
import type { TaskContext } from "skein";
import { names, runOrdinary, runSteps, type Input, type Work } from "../application.ts";
import { serveParent } from "../program.ts";

type Run = (input: Input, ctx: Required<TaskContext>) => number | Promise<number>;

/** These are the tasks of tasks.ts, which cannot be imported without loading Skein. */
const runs: Partial<Record<Work, Run>> = {
  plain: ({ n }) => n,
  ordinary: runOrdinary,
  steps: ({ n }, ctx) => runSteps(n, (name, run) => ctx.step(name, run)),
};

const methods = {
  ready: () => {},

  async start(
    cluster: { url: string; token: string },
    load: Work,
    concurrency: number,
  ): Promise<void> {
    // These loads differ from the plain one only in their callers.
    const work = load === "answer" || load === "delayed" ? "plain" : load;
    const [run, prefix] = [runs[work], work === "plain" ? "" : `${work}-`];
    if (!run) throw new Error(`the hosted worker has no tasks for ${work} work`);
    const { createWorker, defineTask } = await import("skein/worker");
    const worker = createWorker({ app: "bench", ...cluster });
    for (const name of names) worker.handle(defineTask({ name: `${prefix}${name}`, run }));
    worker.on("problem", ({ message }) => console.error("skein:", message));
    await worker.setConcurrency({ queue: "default" }, concurrency).start();
  },
};
export type HostProgram = typeof methods;

serveParent(methods);
