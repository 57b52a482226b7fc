// Derives a client's method from its route. The arguments are the parameters of the path, then the body of a change or
// the query of a read, and last the options: `cancelTask(job, task, body, options)`.

import type { z } from "zod";
import type { Routes } from "../protocol/routes.ts";
import { endpoints, type Endpoint, type Endpoints } from "../protocol/endpoints.ts";
import type { PathParams, RouteName } from "../protocol/endpoints.ts";
import type { Answer, AskRoute, Query, RouteBody, UntypedAsk } from "./ask.ts";
import type { WaitOptions } from "./call-options.ts";
import type { IdempotencyKeys } from "./keys.ts";

/** The routes that have no method of their name, because they are not JSON or only Skein itself calls them. */
const unnamed = [
  "reference",
  "pushLogs",
  "postPayload",
  "findCached",
  "declareTasks",
  "endTokens",
] as const;
export type NamedRoute = Exclude<RouteName, (typeof unnamed)[number]>;

/** Where a route's method finds its arguments. */
export interface MethodLayout {
  readonly endpoint: Endpoint;
  readonly params: readonly string[];
  readonly input: "body" | "query" | undefined;
}

export const layouts: ReadonlyMap<string, MethodLayout> = new Map(
  Object.entries<Endpoint>(endpoints)
    .filter(([name]) => !unnamed.some((one) => one === name))
    .map(([name, endpoint]) => [name, layoutOf(endpoint)]),
);

function layoutOf(endpoint: Endpoint): MethodLayout {
  const { method, path, query } = endpoint;
  const hasBody = method !== "GET" && method !== "DELETE";
  const params = path.match(/(?<=\/:)\w+/g) ?? [];
  return { endpoint, params, input: hasBody ? "body" : query && "query" };
}

/** Adds a method for every route that has none in `written`. */
export function withRouteMethods<Written extends object>(
  written: Written,
  ask: AskRoute,
  keys: IdempotencyKeys,
) {
  const all: Record<string, unknown> = Object(written);
  // The casts restore what the loop loses: the keys of `layouts` are routes, and each has the type of its layout.
  for (const [name, layout] of layouts)
    all[name] ??= methodOf(name as RouteName, layout, ask as UntypedAsk, keys);
  return all as Written & { [Name in Exclude<NamedRoute, keyof Written>]: RouteMethod<Name> };
}

function methodOf(name: RouteName, layout: MethodLayout, ask: UntypedAsk, keys: IdempotencyKeys) {
  return (...given: unknown[]) => {
    const { endpoint, params, input } = layout;
    const argument = given[params.length] ?? {};
    const options: WaitOptions = Object(given[params.length + (input ? 1 : 0)]);
    const wait = endpoint.isLongPoll && options.waitMs;
    const request = {
      params: Object.fromEntries(params.map((param, at) => [param, given[at]])),
      query: input === "query" ? Object(argument) : { wait },
      json: input === "body" ? argument : undefined,
      waitMs: wait ?? endpoint.workMs,
    };
    if (endpoint.key !== "numbered") return ask(name, request, options);
    return keys.use(options.signal, (key) => ask(name, { ...request, key }, options));
  };
}

/** The compiler checks each signature in the interface `Client` against this type. */
type RouteMethod<Name extends RouteName> = (
  ...given: [
    ...PathArguments<Name, PathParams<Endpoints[Name]["path"]>>,
    ...Input<Name>,
    options?: WaitOptions,
  ]
) => Promise<Answer<Name>>;

type PathArguments<Name extends RouteName, Params extends string[]> = {
  [At in keyof Params]: Routes[Name] extends { params: z.ZodType<infer Parsed> }
    ? Parsed[Params[At] & keyof Parsed]
    : never;
};

type Input<Name extends RouteName> = Endpoints[Name]["method"] extends "GET" | "DELETE"
  ? QueryInput<Name, Endpoints[Name] extends { query: readonly (infer Listed)[] } ? Listed : never>
  : [body?: RouteBody<Name>];

/** It fits no signature unless the endpoint lists exactly the parameters of the schema. */
type QueryInput<Name extends RouteName, Listed> = [Listed] extends [never]
  ? []
  : [Listed, keyof Query<Name>] extends [keyof Query<Name>, Listed]
    ? [query?: Partial<Query<Name>>]
    : [query: never];
