/**
 * Runs jobs inside your application's own process.
 *
 * @example
 * import { createWorker, defineTask } from "skein/worker";
 *
 * const worker = createWorker({ app: "shop", data: true });
 * worker.handle(defineTask({ name: "send", run: (to: string) => mailer.send(to) }));
 * await worker.start();
 * await worker.jobs.enqueue("send", "ada");
 * process.on("SIGTERM", () => worker.close());
 */
export { createWorker } from "./create-worker.ts";
export type {
  DashboardOptions,
  HostedWorker,
  HostedWorkerOptions,
  JobEvent,
  MountedDashboard,
  WorkerEvents,
  WorkerListener,
  WorkerProblem,
} from "./types.ts";
export { defineTask } from "../../sdk/define-task.ts";
export type { TaskOptions } from "../../sdk/define-task.ts";
export type { Task } from "../../sdk/task.ts";
export { defineLimit } from "../../sdk/define-limit.ts";
export type { Limit, LimitOptions, LimitScope, LimitUse } from "../../options/limit-types.ts";
export { defineTopic } from "../../protocol/topics/topic.ts";
export type { Topic } from "../../protocol/topics/topic.ts";
export { typeOnly } from "../../sdk/type-only.ts";
export type { TypeOnly } from "../../sdk/type-only.ts";
export type { TypedContext } from "../../sdk/typed-context.ts";
export type { SetupContext, TaskContext } from "../../sdk/task-context.ts";
export type { Producer } from "../../producer/producer.ts";
export { SkeinError } from "../../protocol/errors.ts";
