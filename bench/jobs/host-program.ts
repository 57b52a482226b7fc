/** An application that runs the plain jobs in its own process. It loads Skein only when it is told to. */
import { names, type Input } from "../application.ts";
import { serveParent } from "../program.ts";

const methods = {
  ready: () => {},

  async start(cluster: { url: string; token: string }, concurrency: number): Promise<void> {
    const { createWorker, defineTask } = await import("skein/worker");
    const worker = createWorker({ app: "bench", ...cluster });
    for (const name of names) worker.handle(defineTask({ name, run: ({ n }: Input) => n }));
    worker.on("problem", ({ message }) => console.error("skein:", message));
    await worker.setConcurrency({ queue: "default" }, concurrency).start();
  },
};
export type HostProgram = typeof methods;

serveParent(methods);
