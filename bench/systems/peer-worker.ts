/** Starts the process in which a peer runs its jobs. */
import { runnableFile } from "../../src/lib/thread.ts";
import type { ApplicationWorker } from "../peers/application-worker.ts";
import { startProgram, type Program } from "../lib/program.ts";
import type { Setup } from "./system.ts";

export function startWorkerProgram(
  open: AsyncDisposableStack,
  { env }: Setup,
): Program<ApplicationWorker> {
  // The bundle lies in the peers' node_modules, from where it finds them.
  const file = runnableFile(new URL("../peers/application-worker.ts", import.meta.url));
  return open.use(startProgram<ApplicationWorker>(file, env));
}
