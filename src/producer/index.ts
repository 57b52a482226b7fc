/**
 * Enqueues the jobs of an app by name, from any runtime that has `fetch`. It loads none of the app's code.
 *
 * @example
 * import { createProducer } from "skein/producer";
 * import type * as app from "./jobs.ts";
 *
 * const jobs = createProducer<typeof app>(); // reads SKEIN_URL and SKEIN_TOKEN
 * await jobs.enqueue("order", { id: 7 }, { id: "7" });
 * await jobs.job("order", "7").send("paid", { cents: 1200 });
 */
export { createProducer } from "./producer.ts";
export type { Producer, ProducerOptions } from "./producer.ts";
export type {
  Enqueued,
  EnqueueOptions,
  JobToEnqueue,
  NamedCallOptions,
  NamedJob,
  NamedJobOptions,
  NamedResultOptions,
  NamedRetryOptions,
  NamedSendOptions,
  ResponseOptions,
  SqlOptions,
  SqlStatement,
} from "../client/named/types.ts";
export type {
  JobSelection,
  NamedQueue,
  QueueBulkResult,
  QueueChange,
  QueuedJob,
  QueuedState,
  QueueFilter,
  QueueListOptions,
  QueuePage,
  QueueRecovery,
  QueueRecoveryResult,
  QueueRetry,
  QueueSettingsView,
  SelectedJobs,
  SelectionCancelOptions,
  SelectionListOptions,
  SelectionRecoverOptions,
  SelectionRetryOptions,
} from "../client/named/queue-types.ts";
export type { Erased, EraseOptions } from "../client/named/erase.ts";
export type { RecoveredUndo } from "../client/recovery.ts";
export type { NamedScheduleOptions, ScheduleTiming } from "../client/named/schedules.ts";
export type { ScheduleChangedView, ScheduleView } from "../protocol/schedules/schedule-routes.ts";
export type { FollowOptions, FollowSelection, JobChanges } from "../client/follow.ts";
export type { FollowedJob, JobChange } from "../protocol/data/job-changes.ts";
export type { StreamEnd, StreamEvent, StreamItem } from "../values/stream-items.ts";
export type { StreamOptions, TaskStream } from "../client/task-stream.ts";
export { defineTopic } from "../protocol/topics/topic.ts";
export type { MessageSchema, Topic, TopicOptions } from "../protocol/topics/topic.ts";
export type {
  MessageOptions,
  Published,
  PublishOptions,
  SqlMessageOptions,
} from "../client/named/topics.ts";
export type { SubscriptionView } from "../protocol/topics/topic-routes.ts";
export { SkeinError } from "../protocol/errors.ts";
export type { JobView } from "../protocol/views.ts";
