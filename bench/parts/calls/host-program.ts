/** Skein's worker for the jobs of client.ts, and for the workflows of single-jobs.ts. */
import { createWorker, defineTask } from "skein/worker";
import { serveParent } from "../../lib/program.ts";
import { concurrency, emitNumbers, runOrFail } from "./client.ts";
import { runFlow, type Flow } from "./flow.ts";

const methods = {
  async start(cluster: { url: string; token: string }) {
    const worker = createWorker({ app: "bench", ...cluster })
      .handle(defineTask({ name: "now", retry: { attempts: 1 }, run: runOrFail }))
      .handle(defineTask({ name: "later", queue: "later", run: runOrFail }))
      .handle(defineTask({ name: "echo", run: (text: string) => text }))
      .handle(
        defineTask({
          name: "emit",
          run: (count: number, ctx) =>
            ctx.step("emit", () => emitNumbers(count, (n) => ctx.emit(n))),
        }),
      )
      .handle(
        defineTask({
          name: "flow",
          run: (flow: Flow, ctx) => runFlow(flow, (name, run) => ctx.step(name, run)),
        }),
      );
    worker.on("problem", ({ message }) => console.error("skein:", message));
    await worker.setConcurrency({ queue: "default" }, concurrency).start();
  },
};
export type HostProgram = typeof methods;

serveParent(methods);
