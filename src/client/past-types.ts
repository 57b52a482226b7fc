// The types of the reads that take a moment. A read with `at` has another type than the same read without it,
// because some fields are absent and `asOf` is there.

import type { MomentRoute } from "../protocol/past/as-of.ts";
import type { AnyView, PastView } from "../protocol/past/moment-views.ts";
import type { Query } from "./ask.ts";
import type { At, WhyOptions } from "./call-options.ts";
import type { CallOptions } from "./calls.ts";

type Listed<Name extends MomentRoute> = Partial<Query<Name>> | undefined;

/** The arguments of each read, without its options. */
interface Arguments {
  status: [];
  jobs: [query: Listed<"jobs">];
  job: [job: string];
  tasks: [job: string, query: Listed<"tasks">];
  findTasks: [query: Query<"findTasks">];
  task: [job: string, task: number];
  why: [job: string, task: number];
  workers: [query: Listed<"workers">];
  worker: [worker: string];
  queues: [query: Listed<"queues">];
  queue: [queue: string];
  services: [];
  service: [name: string];
  serviceWhy: [name: string];
  schedules: [query: Listed<"schedules">];
  schedule: [name: string];
}

type Options<Name extends MomentRoute> = Name extends "why" ? WhyOptions : CallOptions;

/** Each read as it is called with `at`. */
export type MomentReads = {
  readonly [Name in MomentRoute]: <Moment extends At | undefined>(
    ...all: [...Arguments[Name], options: Options<Name> & { readonly at: Moment }]
  ) => Promise<undefined extends Moment ? AnyView<Name> : PastView<Name>>;
};

/** The reads of a client that was created with `at`. */
export type PastReads<Reads extends Record<MomentRoute, (...all: never[]) => unknown>> = {
  readonly [Name in MomentRoute]: (...all: Parameters<Reads[Name]>) => Promise<PastView<Name>>;
};
