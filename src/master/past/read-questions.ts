// The questions behind `?at=` and `?waited=true`. Everything here is plain data.

import type { z } from "zod";
import type { AsOf, MomentRoute, When } from "../../protocol/past/as-of.ts";
import type { routes } from "../../protocol/routes.ts";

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
