// The questions behind `?at=` and `?waited=true`. Everything here is plain data.

import type { z } from "zod";
import type { AsOf, MomentRoute, When } from "../../protocol/past/as-of.ts";
import type { routes } from "../../protocol/routes.ts";
import type { WhyView } from "../../protocol/views.ts";

type Parsed<Name extends MomentRoute, Part extends "params" | "query"> =
  (typeof routes)[Name] extends Readonly<Record<Part, infer Schema extends z.ZodType>>
    ? z.output<Schema>
    : undefined;

/** A validated request to one of the routes that answer for a moment. */
export type MomentRead<Name extends MomentRoute = MomentRoute> = {
  [Route in Name]: {
    readonly route: Route;
    readonly when: When;
    readonly params: Parsed<Route, "params">;
    readonly query: Parsed<Route, "query">;
  };
}[Name];

/** A job that the state of the moment does not have. Only the archive can tell why. */
export interface MissingJob {
  readonly ref: string;
  /** A job with a lower number had been submitted by then. */
  readonly nextJob: number;
}

export type MomentAnswer = { readonly asOf: AsOf } & (
  | { readonly view: object }
  | { readonly missing: MissingJob }
);

/** From one wall-clock time up to another, which is not part of it. */
export interface Span {
  readonly from: number;
  readonly to: number;
}

export interface WaitedQuestion {
  /** The job's whole id. */
  readonly job: string;
  readonly task: number;
  /** The wall-clock time at which the task ended, or that is asked about. */
  readonly until: number;
  /** When its earlier attempts ran. Only the archive knows them. */
  readonly runs: readonly Span[];
}

export type Waited = NonNullable<WhyView["waited"]>;
