// Plays the application in tests of a hosted link. The roles of the threads are reversed, so that a task can block.

import { parentPort, workerData } from "node:worker_threads";
import { captureOutput } from "../slots/child/slot-print.ts";
import type { TaskDefinition } from "../slots/child/slot-scope.ts";
import { HostedRunner } from "./hosted-runner.ts";
import { hostedTasks } from "./hosted-tasks.ts";
import type { ToRunner } from "./thread-wire.ts";

const url = `data:text/javascript,${encodeURIComponent(workerData.module)}`;
const tasks: Record<string, TaskDefinition> = await import(url);
const runner = new HostedRunner(
  hostedTasks({ app: "shop" }, (name) => tasks[name]),
  (frame) => parentPort?.postMessage(frame),
);
// An application's output stays its own. Here it shows in which attempt's context the code runs.
captureOutput(
  runner.runner,
  (stream, bytes) => runner.runner.running && runner.runner.print(stream, bytes),
);
parentPort?.on("message", (message: ToRunner) => runner.take(message));
parentPort?.postMessage(runner.rows.shared);
