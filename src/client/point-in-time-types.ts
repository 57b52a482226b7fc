// The types of the reads that take a point in time. A read with `at` has another type than the same read without it,
// because some fields are absent and `asOf` is there.

import type { MomentRoute } from "../protocol/point-in-time/as-of.ts";
import type { AnyView, PastView } from "../protocol/point-in-time/historical-views.ts";
import type { Query } from "./ask.ts";
import type { At, WhyOptions } from "./call-options.ts";
import type { CallOptions } from "./calls.ts";

type ListQuery<Name extends MomentRoute> = Partial<Query<Name>> | undefined;

/** The arguments of each read, without its options. */
interface Arguments {
  status: [];
  jobs: [query: ListQuery<"jobs">];
  job: [job: string];
  tasks: [job: string, query: ListQuery<"tasks">];
  findTasks: [query: Query<"findTasks">];
  task: [job: string, task: number];
  why: [job: string, task: number];
  workers: [query: ListQuery<"workers">];
  worker: [worker: string];
  queues: [query: ListQuery<"queues">];
  queue: [queue: string];
  services: [];
  service: [name: string];
  serviceWhy: [name: string];
  schedules: [query: ListQuery<"schedules">];
  schedule: [name: string];
}

type Options<Name extends MomentRoute> = Name extends "why" ? WhyOptions : CallOptions;

type Reads = Record<MomentRoute, (...all: never[]) => unknown>;

/** Each read with `at` and without it. */
export type PointInTimeReads<Present extends Reads> = {
  [Name in MomentRoute]: {
    <Time extends At | undefined>(
      ...all: [...Arguments[Name], options: Options<Name> & { readonly at: Time }]
    ): Promise<ViewAt<Name, Time>>;
    (...all: Parameters<Present[Name]>): ReturnType<Present[Name]>;
  };
};

type ViewAt<Name extends MomentRoute, Time> = undefined extends Time
  ? AnyView<Name>
  : PastView<Name>;

/** The reads of a client that was created with `at`. */
export type HistoricalReads<Present extends Reads> = {
  readonly [Name in MomentRoute]: (...all: Parameters<Present[Name]>) => Promise<PastView<Name>>;
};
