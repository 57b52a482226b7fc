// The kinds, levels, and topics of timeline events. See docs/reference/events.md.

import type { LossCause } from "./model/workers.ts";

/** Job events are frequent, whereas cluster events are rare. */
const jobEventKinds = [
  "job.created",
  "job.ended",
  "job.cancelled",
  "attempt.failed",
  "schedule.skipped",
  "schedule.missed",
] as const;

const clusterEventKinds = [
  "worker.joined",
  "worker.suspect",
  "worker.back",
  "worker.cordoned",
  "worker.uncordoned",
  "worker.draining",
  "worker.lost",
  "worker.gone",
  "queue.changed",
  "master.elected",
  "master.joined",
  "master.left",
  "master.resigned",
  "cluster.braked",
  "snapshot.taken",
  "cluster.keyed",
  "journal.moved",
  "token.made",
  "token.ended",
  "user.asked",
  "data.named",
  "data.freed",
  "app.changed",
  "topic.changed",
  "service.changed",
  "schedule.changed",
  "hook.changed",
  "hook.refused",
  "trouble.began",
  "trouble.ended",
] as const;

export const eventKinds = [...jobEventKinds, ...clusterEventKinds] as const;
export type EventKind = (typeof eventKinds)[number];

export const eventLevels = ["info", "warn", "bad"] as const;
export type EventLevel = (typeof eventLevels)[number];

/** The structured fields of a row, so that code never has to parse the row's text. Archives store this as JSON. */
export interface EventFacts {
  /** With `app.changed` about a worker: the version that it runs from now on. */
  readonly version?: string;
  /** With `service.changed`: the service's name. */
  readonly service?: string;
  /** With `worker.lost`: how the loss was found, and how many tasks the worker held. */
  readonly loss?: { readonly cause: LossCause; readonly tasks: number };
  /** With `worker.lost`: the worker was hosted, so its application returns under another id. */
  readonly isHosted?: boolean;
  /** With `queue.changed`: the queue was created, and came with no settings. */
  readonly isOnlyCreated?: boolean;
}

export const listTopics = [
  "jobs",
  "workers",
  "queues",
  "masters",
  "services",
  "schedules",
] as const;

/** The topics of the event stream, in addition to "job:ID". */
export const eventTopics = ["timeline", "overview", ...listTopics] as const;
export type EventTopic = (typeof eventTopics)[number];

export function isEventKind(text: string): text is EventKind {
  return eventKinds.some((kind) => kind === text);
}

/** Each group is pruned separately, so that a flood in one cannot evict another. Archives store the numbers. */
export const eventGroups = { cluster: 0, jobs: 1, requests: 2, names: 3, apps: 4 } as const;

export function eventGroupOf(kind: EventKind): number {
  if (kind === "app.changed" || kind === "topic.changed") return eventGroups.apps;
  if (kind === "data.named" || kind === "schedule.changed") return eventGroups.names;
  if (kind === "user.asked" || kind === "data.freed") return eventGroups.requests;
  return jobEventKinds.some((each) => each === kind) ? eventGroups.jobs : eventGroups.cluster;
}
