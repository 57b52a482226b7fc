/** An application that runs the soak's tasks in its own process. */
import { createWorker } from "skein/worker";
import { hostLabels, tasks } from "./flow-tasks.ts";

const worker = createWorker({ app: "bench", labels: hostLabels });
// As many as share a slot of the other workers.
worker.setConcurrency({ queue: "default" }, 200);
for (const task of tasks) worker.handle(task);
worker.on("problem", ({ kind, message }) => kind === "warning" || console.error(kind, message));
// The process must then exit without a call of `process.exit`.
process.once("SIGTERM", () => void worker.close({ grace: "30s" }));
await worker.start();
