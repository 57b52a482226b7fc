/** The floor's application. Its main thread runs the jobs that the agent's thread passes on. */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { runOrdinary } from "../../lib/application.ts";
import { serveParent } from "../../lib/program.ts";
import type { Job, Outcome } from "./wire.ts";

const methods = {
  async start(threadFile: string, url: string): Promise<void> {
    const agent = new Worker(threadFile, { name: "agent", workerData: url });
    await once(agent, "message");
    const run = async ({ id, input }: Job) =>
      agent.postMessage({ id, result: await runOrdinary(input) } satisfies Outcome);
    agent.on("message", (jobs: Job[]) => {
      for (const job of jobs) void run(job);
    });
  },
};
export type FloorHost = typeof methods;

serveParent(methods);
