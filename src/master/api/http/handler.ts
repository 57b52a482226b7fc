// The arguments and return values of route handlers, typed by the route table.

import type { FastifyReply, FastifyRequest } from "fastify";
import type { z } from "zod";
import type { Clock } from "../../../lib/clock.ts";
import type { RouteName, Routes } from "../../../protocol/routes.ts";
import type { LinkedRoute } from "../../../protocol/routes/link.ts";
import type { Bearer } from "../../access/bearer.ts";
import type { TokenAuthenticator } from "../../access/bearers.ts";
import type { JournalEnd } from "../../access/journal-end.ts";
import type { TaskTokens } from "../../access/task-tokens.ts";
import type { Master } from "../../wiring/parts.ts";
import type { Receipts } from "../resends/receipts.ts";
import type { LineSink } from "./body-stream.ts";
import type { IdLocks } from "./id-locks.ts";
import type { Searches } from "./searches.ts";
import type { Login } from "./login.ts";
import type { OpenRequests } from "./open-requests.ts";
import type { PoisonedBodies } from "./poisoned-bodies.ts";
import type { BareRequest } from "./problems.ts";
import type { AskedPointInTime, Reads } from "./reads.ts";
import type { MemoryClaim, RequestMemory } from "./request-memory.ts";
import type { TokenRequests } from "./token-requests.ts";
import type { AppScope } from "../../../protocol/access/app-scope.ts";

export interface ApiContext {
  readonly master: Master;
  readonly clock: Clock;
  readonly login: Login;
  readonly bearers: TokenAuthenticator;
  readonly taskTokens: TaskTokens;
  readonly journalEnd: JournalEnd;
  readonly requests: TokenRequests;
  /** Tracks whether the clients of open jobs are alive (jobs/client-watch.ts). */
  readonly watch: {
    opened(job: number): void;
    touch(job: number): void;
    hold(job: number): () => void;
    silentMs(job: number): number | undefined;
  };
  /** The streams and long polls that must end when the master stops. */
  readonly open: OpenRequests;
  readonly memory: RequestMemory;
  readonly poisoned: PoisonedBodies;
  readonly idLocks: IdLocks;
  /** The resumed maps that are getting their earlier results, by job number. */
  readonly resultCopies: Map<number, Promise<void>>;
  readonly receipts: Receipts;
  readonly searches: Searches;
  readonly reads: Reads;
  /** The master runs with --cert. */
  readonly hasOwnCertificate: boolean;
}

type Parsed<Name extends RouteName, Part extends "params" | "query" | "body"> =
  Routes[Name] extends Readonly<Record<Part, infer Schema extends z.ZodType>>
    ? z.output<Schema>
    : undefined;

export interface Call<Name extends RouteName> {
  /** Who sent the request. The route admits their role. */
  readonly bearer: Bearer;
  readonly params: Parsed<Name, "params">;
  readonly query: Parsed<Name, "query">;
  /** Undefined for `rawRoutes`, whose handlers parse `bytes` themselves. */
  readonly body: Name extends RawRoute ? undefined : Parsed<Name, "body">;
  /** The raw body. Empty if there is none or if it is streamed. */
  readonly bytes: Uint8Array;
  /** A handler that reads or parses the body itself claims the memory here first. */
  readonly claim: MemoryClaim;
  readonly request: FastifyRequest;
  readonly reply: FastifyReply;
}

/** The call of a route that is also served on links, where a handler cannot send the response itself. */
export interface LinkedCall<Name extends RouteName> extends Omit<Call<Name>, "request" | "reply"> {
  readonly request: BareRequest;
  readonly reply?: FastifyReply;
  /** Lets the link's next request begin before this one has ended. Call it once all changes are in the inbox. */
  readonly onQueued?: () => void;
  /** Sends the response from inside a batch's callback (L1). The handler must still return the same response. */
  readonly respond?: (answer: RouteResponse<Name>) => void;
  /** Takes the place of `reply` for a long poll, and says when that must end early. */
  readonly poll?: Pick<LineSink, "onStop">;
  /** Takes the place of `reply` for a route that responds with lines. */
  readonly streamLines?: StreamLines;
}

/** Responds with the lines that `produce` writes. It need not call that if the request has timed out. */
export type StreamLines = (produce: (sink: LineSink) => Promise<void>) => Promise<typeof answered>;

/** Routes whose body is more than one JSON object. */
export const rawRoutes = ["submit", "enqueue", "part", "putPayload", "pushLogs"] as const;
export type RawRoute = (typeof rawRoutes)[number];

/** A handler returns this after it has sent the response itself. */
export const answered = Symbol("answered");

/** A response that is already serialized. It holds bytes if another thread produced it. */
export class JsonText {
  readonly text: string | Uint8Array;
  /** Replaces the route's status. */
  readonly status: number | undefined;
  constructor(text: string | Uint8Array, status?: number) {
    this.text = text;
    this.status = status;
  }
}

export type RouteResponse<Name extends RouteName> =
  | typeof answered
  | JsonText
  | (Routes[Name] extends { readonly answer: infer Schema extends z.ZodType }
      ? z.output<Schema>
      : never);

export type Handler<Name extends RouteName> = (
  context: ApiContext,
  call: Call<Name>,
) => Promise<RouteResponse<Name>>;

export type LinkedHandler<Name extends LinkedRoute> = (
  context: ApiContext,
  call: LinkedCall<Name>,
) => Promise<RouteResponse<Name>>;

/** Takes the place of a route's handler if the request has `at`. */
export type PointInTimeHandler = (
  context: ApiContext,
  pointInTime: AskedPointInTime,
  call: Call<RouteName>,
) => Promise<object>;

/** The call of any route. */
export interface GuardedCall {
  readonly params: unknown;
  readonly query: unknown;
  readonly request: BareRequest;
}

export type Handlers = {
  readonly [Name in RouteName]: Name extends LinkedRoute ? LinkedHandler<Name> : Handler<Name>;
} & {
  readonly atPointInTime: PointInTimeHandler;
  /** Runs before the handler of every request whose bearer has a scope. */
  readonly guardScope: (
    context: ApiContext,
    scope: AppScope,
    name: RouteName,
    call: GuardedCall,
  ) => Promise<void> | undefined;
};
