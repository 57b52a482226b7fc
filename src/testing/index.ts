/**
 * An in-process cluster with an in-memory journal, for testing programs that use Skein.
 *
 * @example
 * import { startTestCluster } from "skein/testing";
 *
 * await using cluster = await startTestCluster();
 * const results = await (await cluster.skein.map(square, [1, 2, 3])).results();
 */
export { startTestCluster } from "./cluster.ts";
export type { TestCluster, TestClusterOptions } from "./cluster.ts";
export type { WorkerApp } from "../worker/apps/app-options.ts";
export { fakeCommandResult, fakeTaskContext } from "./fakes.ts";
export type { PublishedMessage } from "./memory-topics.ts";
export type { FakeCommandResult } from "./fakes.ts";
export { runTask } from "./run-task.ts";
export type { EmittedValue, JobCall, RanStep, RanTask, RunTaskOptions } from "./run-task-types.ts";
