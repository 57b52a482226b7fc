/** An application that runs the workflow in its own process. */
import { createWorker, defineTask } from "skein/worker";
import { serveParent } from "../../lib/program.ts";
import { runLoop } from "./loop.ts";

const methods = {
  async start(access: { url: string; token: string }) {
    const worker = createWorker({ app: "bench", ...access });
    await worker.handle(defineTask({ name: "loop", run: runLoop })).start();
  },
};
export type HostProgram = typeof methods;

serveParent(methods);
