// The types of point-in-time responses, and the fields that they lack (X5). Those fields are absent because only a
// running process knew their values, which the state does not store. Clients load this module, so it imports only types.

import type { ScheduleView } from "../schedules/schedule-routes.ts";
import type { ServiceDetailView, ServiceView, ServiceWhyView } from "../services/service-views.ts";
import type { JobView, QueueDetailView, QueueView, StatusView, TaskDetailView } from "../views.ts";
import type { TaskView, WhyView, WorkerDetailView, WorkerView } from "../views.ts";
import type { AsOf, MomentRoute } from "./as-of.ts";

const ofTask = ["runMs", "progress", "message"] as const;
const ofWorker = ["address", "connected", "lastHour", "fault", "copying", "measured"] as const;

function inItems<Field extends string>(fields: readonly Field[]): `items.${Field}`[] {
  return fields.map((field) => `items.${field}` as const);
}

/**
 * The fields that are absent from every point-in-time response. A dot selects a field of an object, or of each item of an
 * array.
 */
export const absentFields = {
  status: [
    "journal.engine",
    "journal.bytes",
    "master",
    "masters",
    "survives",
    "memory",
    "archive",
    "ids",
    "history",
    "database",
    "store",
  ],
  jobs: inItems(["silentMs"]),
  job: [],
  tasks: inItems(ofTask),
  findTasks: inItems(ofTask),
  task: [...ofTask, "attempts", "result", "error", "sent"],
  why: ["attempts"],
  workers: inItems(ofWorker),
  worker: ofWorker,
  queues: [],
  queue: [],
  services: ["items.calls"],
  service: ["calls", "series", "replicaList.calls"],
  serviceWhy: [],
  schedules: [],
  schedule: [],
} as const satisfies Record<MomentRoute, readonly string[]>;

/** A task that had ended at the point in time lacks these fields, too. Only the archive keeps them. */
export const absentOnceEnded = [
  "worker",
  "ended",
  "inputText",
  "inputLabel",
  "input",
  "command",
] as const;

interface AbsentOnceEnded {
  tasks: "items.worker";
  findTasks: "items.worker";
  task: "worker";
}

type Absent<Name extends MomentRoute> =
  | (typeof absentFields)[Name][number]
  | (Name extends keyof AbsentOnceEnded ? AbsentOnceEnded[Name] : never);

type Below<Key, Paths> = Paths extends `${Key & string}.${infer Rest}` ? Rest : never;

/** Makes the fields at `Paths` optional. */
type Lacking<View, Paths> = [Paths] extends [never]
  ? View
  : View extends readonly (infer Item)[]
    ? readonly Lacking<Item, Paths>[]
    : { [Key in keyof View as Exclude<Key, Paths>]: Lacking<View[Key], Below<Key, Paths>> } & {
        [Key in keyof View as Extract<Key, Paths>]?: View[Key];
      };

interface Page<Item> {
  readonly items: readonly Item[];
  readonly total: number;
  readonly nextCursor: string | null;
  readonly partial?: string;
}

/** Each route's response for the current state. */
interface Answers {
  status: StatusView;
  jobs: Page<JobView>;
  job: JobView;
  tasks: Page<TaskView>;
  findTasks: Page<TaskView>;
  task: TaskDetailView;
  why: WhyView;
  workers: Page<WorkerView>;
  worker: WorkerDetailView;
  queues: Page<QueueView>;
  queue: QueueDetailView;
  services: Pick<Page<ServiceView>, "items">;
  service: ServiceDetailView;
  serviceWhy: ServiceWhyView;
  schedules: Page<ScheduleView>;
  schedule: ScheduleView;
}

/** The part of a route's response that is computed from the state. */
export type StateView<Name extends MomentRoute> = Lacking<Answers[Name], Absent<Name>>;

/** A route's point-in-time response: `PastView<"status">`. */
export type PastView<Name extends MomentRoute> = StateView<Name> & { readonly asOf: AsOf };

/** A route's current or point-in-time response, for code that handles both. */
export type AnyView<Name extends MomentRoute> = StateView<Name> & { readonly asOf?: AsOf };

/** An item of a current or point-in-time list: `AnyItem<"workers">`. */
export type AnyItem<Name extends MomentRoute> =
  StateView<Name> extends { readonly items: readonly (infer Item)[] } ? Item : never;
