// Calls an API route by name with its parameters, query, and body, and parses the JSON response.

import type { z } from "zod";
import type { AsOf } from "../protocol/past/as-of.ts";
import type { routes } from "../protocol/routes.ts";
import type { Caller, CallOptions } from "./calls.ts";
import type { At } from "./call-options.ts";
import { addresses, pathOf, type Values } from "./paths.ts";

export type Query<Name extends keyof typeof routes> = (typeof routes)[Name] extends {
  readonly query: infer Schema extends z.ZodType;
}
  ? z.input<Schema>
  : never;
export type RouteBody<Name extends keyof typeof routes> = (typeof routes)[Name] extends {
  readonly body: infer Schema extends z.ZodType;
}
  ? z.input<Schema>
  : never;

export type AskRoute = ReturnType<typeof makeAsk>;

export interface AskRequest {
  readonly params?: Values;
  readonly query?: Values;
  /** Sent as JSON. */
  readonly json?: unknown;
  readonly lines?: Uint8Array | string | undefined;
  readonly key?: string | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly waitMs?: number | undefined;
}

const jsonType = { "content-type": "application/json" };
const linesType = { "content-type": "application/x-ndjson" };
const silenceMs = 15_000;

/** A client's own moment. */
export interface Looking {
  /**
   * The moment that the status, and all reads of jobs, tasks, workers, queues, services and schedules are
   * about, unless a call gives its own. All other calls are about now.
   */
  readonly at?: At | undefined;
  /** Called with `asOf` of each answer about a moment, before the call resolves. */
  readonly onAsOf?: ((asOf: AsOf) => void) | undefined;
}

export function makeAsk(caller: Caller, { at: own, onAsOf }: Looking = {}) {
  const askNow = makeAskNow(caller);
  return <T>(
    name: keyof typeof addresses,
    request: AskRequest,
    options: CallOptions & Pick<Looking, "at"> = {},
  ): Promise<T> => {
    const { params, query } = request;
    const now = () => askNow<T>(name, request, options);
    if ((options.at ?? own ?? query?.["waited"]) === undefined) return now();
    return import("./past-calls.ts").then(({ askPast, momentFor }) => {
      const at = momentFor(name, options.at, own);
      if ((at ?? query?.["waited"]) === undefined) return now();
      return askPast<T>(caller, { name, params, query, at, onAsOf }, options);
    });
  };
}

function makeAskNow(caller: Caller) {
  return <T>(
    name: keyof typeof addresses,
    request: AskRequest,
    options: CallOptions = {},
  ): Promise<T> => {
    const { json, lines: ndjson, headers } = request;
    const typed = ndjson !== undefined ? linesType : json !== undefined ? jsonType : undefined;
    const body = ndjson ?? (json === undefined ? undefined : JSON.stringify(json));
    return caller.call(
      {
        method: addresses[name][0],
        path: pathOf(name, request.params, request.query),
        key: request.key,
        waitMs: request.waitMs,
        silenceMs: silenceMs + (request.waitMs ?? 0),
        headers: headers ? { ...typed, ...headers } : typed,
        body,
      },
      options,
      // Responses are trusted and not validated.
      async (response) => JSON.parse(await response.text()) as T,
    );
  };
}
