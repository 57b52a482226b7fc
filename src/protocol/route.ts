// The description of one API route.

import type { z } from "zod";
import type { Role } from "./model/cluster.ts";
import type { Endpoint, Endpoints, PathParams, RouteName } from "./endpoints.ts";

/**
 * A token's role, an invitation, an attempt's task token, or "master": the cluster's own token, which is also an admin.
 * A "scopedPass" was signed by a worker that registered with an app's token, and is limited to that app (D19).
 */
export type Party = Role | "invitation" | "pass" | "scopedPass" | "master";

/** The parties that may use a route, weakest role first. The list cannot be empty, and all other parties are refused. */
export type May = readonly [Party, ...Party[]];

export interface Route extends RouteSpec, Pick<Endpoint, "method" | "path"> {}

/** What the master knows about each endpoint. A path with parameters needs a schema that has them all. */
export type RouteSpecs = {
  readonly [Name in RouteName]: RouteSpec & ParamsSchema<PathParams<Endpoints[Name]["path"]>>;
};

type ParamsSchema<Names extends string[]> = Names extends []
  ? { readonly params?: never }
  : { readonly params: { readonly shape: Record<Names[number], z.ZodType> } };

interface RouteSpec {
  /** Who may use the route. Everybody else is refused before the body is read. */
  readonly may: May;
  /** A further limit that the handler enforces, as a sentence for the reference. */
  readonly only?: string;
  readonly summary: string;
  readonly params?: z.ZodType;
  readonly query?: z.ZodType;
  /** The schema of a JSON body. `takes` lists other content types. */
  readonly body?: z.ZodType;
  readonly takes?: readonly string[];
  readonly answer?: z.ZodType;
  /** The content types of responses that are not JSON. */
  readonly gives?: readonly string[];
  readonly status?: number;
  /** It creates several jobs, and responds with 207 if only some were accepted (I25). */
  readonly isBatch?: true;
}
