/** An application that runs jobs in its own process. */
import type { TaskContext } from "skein";
// A named import would fail on the previous release, which has no topics.
import * as skein from "skein/worker";
import { runOrdinary, runSteps, taskNamesOf, type Input, type Work } from "../lib/application.ts";
import { subscribers, topic } from "../lib/application.ts";
import { serveParent } from "../lib/program.ts";

type Run = (input: Input, ctx: TaskContext) => number | Promise<number>;

function runOf(work: Work): Run {
  if (work === "ordinary") return runOrdinary;
  if (work === "steps") return ({ n }, ctx) => runSteps(n, (name, run) => ctx.step(name, run));
  return ({ n }) => n;
}

const methods = {
  async start(cluster: { url: string; token: string }, work: Work, concurrency: number) {
    const worker = skein.createWorker({ app: "bench", ...cluster });
    const message = work === "published" && {
      subscribe: skein.defineTopic<Input>({ name: topic }),
    };
    for (const name of message ? subscribers : taskNamesOf(work))
      worker.handle(skein.defineTask({ name, run: runOf(work), ...message }));
    worker.on("problem", ({ message }) => console.error("skein:", message));
    await worker.setConcurrency({ queue: "default" }, concurrency).start();
  },
};
export type HostProgram = typeof methods;

serveParent(methods);
