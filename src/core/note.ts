// Notes are timeline facts that no other effect carries. They are the same, and in the same order, on every
// master. The archive turns them into text.

import type { JobNumber } from "../protocol/ids.ts";
import type { Asked } from "./entry.ts";
import type { ServiceChange, ServiceRecord } from "./services/service.ts";
import type { Stopped, Token } from "./state.ts";
import type { ScheduleNote } from "./schedules/schedule.ts";
import type { AlertNote } from "./alerts/alert.ts";
import type { QueueSettings } from "../protocol/model/cluster.ts";
import type { LossCause } from "../protocol/model/workers.ts";
import type { AppNote } from "./apps/app.ts";
import type { HookNote } from "./hooks/hook.ts";
import type { SubscriptionNote } from "./topics/topic.ts";

export type Note =
  | {
      readonly about: "worker.joined" | "worker.back" | "worker.suspect";
      readonly worker: string;
    }
  | { readonly about: "worker.uncordoned"; readonly worker: string }
  | {
      readonly about: "worker.cordoned";
      readonly worker: string;
      /** Empty if no reason was given. */
      readonly reason: string;
    }
  | {
      readonly about: "worker.draining";
      readonly worker: string;
      /** The worker holds no more attempts. */
      readonly done: boolean;
      /** Empty if no reason was given. */
      readonly reason: string;
    }
  | {
      readonly about: "worker.lost" | "worker.gone";
      readonly worker: string;
      readonly reason: string;
      /** Absent for a goodbye, and below feature level 7. */
      readonly cause?: LossCause;
      readonly isHosted?: boolean;
      /** The number of tasks that will start elsewhere. */
      readonly tasks: number;
    }
  | (Stopped & { readonly about: "job.cancelled"; readonly job: JobNumber })
  | {
      readonly about: "queue.changed";
      readonly queue: string;
      readonly before: QueueFacts | null;
      readonly after: QueueFacts;
    }
  | AppNote
  | DataNote
  | ServiceNote
  | ScheduleNote
  | HookNote
  | SubscriptionNote
  | AlertNote
  | { readonly about: "token.made"; readonly token: Token }
  | { readonly about: "token.ended"; readonly token: Token; readonly by: string }
  | (Pick<Asked, "by" | "what" | "on"> & { readonly about: "user.asked" })
  /** `tokens` is the number of tokens that the new key has ended. */
  | { readonly about: "cluster.keyed"; readonly pin: string; readonly tokens: number }
  | { readonly about: "journal.moved"; readonly cluster: string; readonly prefix: string }
  | { readonly about: "master.elected"; readonly master: string; readonly term: number }
  | { readonly about: "master.joined" | "master.left"; readonly master: string }
  | { readonly about: "master.resigned"; readonly master: string; readonly to: string | null }
  | (Silence & { readonly about: "cluster.braked" })
  | { readonly about: "snapshot.taken"; readonly index: number };

/** `by` is empty if nobody asked, and in a cluster that keeps no audit. */
export type DataNote = { readonly by: string } & (
  | {
      readonly about: "data.named";
      readonly name: string;
      readonly what: "kept" | "replaced" | "removed" | "expired";
      readonly untilWall: number;
    }
  | { readonly about: "data.freed"; readonly id: string; readonly why: "asked" | "room" }
);

export interface ServiceNote {
  readonly about: "service.changed";
  /** The record after the change. */
  readonly record: ServiceRecord;
  readonly change: ServiceChange;
  /** Whether the cluster keeps an audit. If so, the timeline's message names the requester. */
  readonly audited: boolean;
}

/** The workers that the partition guard waits for. */
export interface Silence {
  readonly silent: number;
  /** The workers that are neither lost nor gone, including the silent ones. */
  readonly live: number;
  /** A phrase such as "all in zone b". It is empty if no label says where they are. */
  readonly where: string;
  readonly untilWall: number;
}

export interface QueueFacts extends QueueSettings {
  readonly paused: boolean;
  readonly pausedReason: string;
}
