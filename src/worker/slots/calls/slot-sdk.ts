// What a slot uses of the client and the SDK. No other file of a slot imports them, because most of their code takes
// longer to load than a task takes to run.

export { checkedClient } from "../../../client/checked-client.ts";
export { offerAttempts } from "../../../client/named/attempt-connection.ts";
export {
  callingTask,
  callsInTask,
  offerCalls,
  senderFields,
} from "../../../client/named/calls-in-task.ts";
export type { CallingTask, SenderFields } from "../../../client/named/calls-in-task.ts";
export { namedCalls, namedCallsOf } from "../../../client/named/named-calls.ts";
export type { HasNamedCalls, NamedCalls } from "../../../client/named/named-calls.ts";
export { answersOf, partlyEnqueued } from "../../../client/named/partly-enqueued.ts";
export { namedQueue } from "../../../client/named/queue.ts";
export { selectedJobs } from "../../../client/named/selected-jobs.ts";
export { enqueueSql } from "../../../client/named/sql.ts";
export type { Enqueued, JobToEnqueue, JobCalls } from "../../../client/named/types.ts";
export type { WaiterName } from "../../../client/named/waiter-connection.ts";
export { retainedJob } from "../../../client/retained-job.ts";
export { producerPaths } from "../../../protocol/producer-paths.ts";
export type { Transport } from "../../../client/transport.ts";
export type { Saved } from "../../../sdk/data/saves.ts";
export type { AttemptAccess } from "../../../sdk/flows/slot-transport.ts";
export type { StepLink } from "../../../sdk/flows/step-link.ts";
export type { JobHandle } from "../../../sdk/job-handle.ts";
export { allOutputs } from "../../../sdk/refs.ts";
export { skeinSignatures } from "../../../sdk/signatures.ts";
export type { Skein } from "../../../sdk/skein.ts";
export type { Parent } from "../../../sdk/submit/parent.ts";

/** The parts that are loaded on first use. */
export const load = {
  appClient: () => import("../../../sdk/flows/app-client.ts"),
  attemptClient: () => import("../../../sdk/flows/attempt-client.ts"),
  childValue: () => import("../../../sdk/flows/child-value.ts"),
  invoke: () => import("../../../sdk/flows/invoke.ts"),
  saves: () => import("../../../sdk/data/saves.ts"),
  stepLink: () => import("../../../sdk/flows/step-link.ts"),
};
