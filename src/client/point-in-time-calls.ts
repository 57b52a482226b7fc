// Sends the point-in-time queries. It is loaded with the first one, so other programs start without it.
//
// Masters have different histories and memory, so another one may answer what one refuses.

import { SkeinError, type ErrorCode } from "../protocol/errors.ts";
import { isPointInTimeRoute, parseWhen, type AsOf } from "../protocol/point-in-time/as-of.ts";
import { pastLimits } from "../protocol/limits/past.ts";
import type { WhatIfInput, WhatIfView } from "../protocol/point-in-time/what-if-routes.ts";
import type { CallRequest } from "./call-request.ts";
import type { Caller, CallOptions } from "./calls.ts";
import type { At } from "./call-options.ts";
import { endpoints, type RouteName } from "../protocol/endpoints.ts";
import { pathOf } from "./paths.ts";
import type { Values } from "./query.ts";
import type { TransportResponse } from "./transport.ts";

export interface PointInTimeQuestion {
  readonly name: RouteName;
  readonly params: Values | undefined;
  readonly query: Values | undefined;
  readonly at: string | undefined;
  readonly onAsOf: ((asOf: AsOf) => void) | undefined;
}

/** The errors that are specific to one master, most informative first. */
const ofOneMaster: readonly ErrorCode[] = ["too_large", "history_gone"];
/** The extra time that a master needs to report that its point-in-time process has timed out. */
const marginMs = 15_000;
const silenceMs = pastLimits.pastTurnMs + pastLimits.pastAnswerMs + marginMs;

/** The value of `?at=` for a call. A client's own point in time applies only to the routes that can answer for one. */
export function pointInTimeFor(
  name: RouteName,
  given: At | undefined,
  own: At | undefined,
): string | undefined {
  if (!isPointInTimeRoute(name)) {
    if (given === undefined) return undefined;
    throw pointInTimeUnsupported(name);
  }
  const at = given ?? own;
  return at === undefined ? undefined : textOf(at);
}

export async function queryPointInTime<T>(
  caller: Caller,
  { name, params, query, at, onAsOf }: PointInTimeQuestion,
  options: CallOptions,
): Promise<T> {
  const path = pathOf(name, params, { ...query, at });
  const request = { method: "GET", path, silenceMs };
  const answer = await askAnyMaster<T & { asOf?: AsOf }>(caller, request, options);
  if (answer.asOf) onAsOf?.(answer.asOf);
  return answer;
}

export function askWhatIf(
  caller: Caller,
  body: WhatIfInput,
  options: CallOptions,
): Promise<WhatIfView> {
  const { method, path } = endpoints.whatIf;
  const sent = { headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  const request = { method, path, ...sent, silenceMs };
  return askAnyMaster(caller, request, options);
}

function pointInTimeUnsupported(name: RouteName): SkeinError {
  return new SkeinError(
    "bad_request",
    `${endpoints[name].method} ${endpoints[name].path} does not support reading past state.`,
    {
      hint: "Only the status and reads of jobs, tasks, workers, queues, services and schedules accept `at`.",
    },
  );
}

function textOf(at: At): string {
  const isTime = at instanceof Date && !Number.isNaN(at.getTime());
  const text = isTime ? at.toISOString() : String(at);
  // A number is ambiguous: it could be a Unix time in ms or a batch index.
  if ((isTime || typeof at === "string") && parseWhen(text) !== undefined) return text;
  throw new SkeinError(
    "bad_request",
    `at: ${JSON.stringify(text.slice(0, 64))} is not a valid time or event id.`,
    {
      hint: 'Pass a Date, a time such as "2026-11-17T14:03:00Z", or an event id such as "4711.2".',
    },
  );
}

/** Tries each master in turn, until one returns a result or all reachable masters have refused. */
async function askAnyMaster<T>(
  caller: Caller,
  request: CallRequest,
  options: CallOptions,
): Promise<T> {
  const refusals = new Map<string, SkeinError>();
  let master = "";
  const inspect = (from: string) => void (master = from);
  // Responses are trusted and not validated.
  const read = async (response: TransportResponse) => JSON.parse(await response.text()) as T;
  for (;;) {
    try {
      return await caller.call({ ...request, inspect }, options, read);
    } catch (error) {
      if (!(error instanceof SkeinError) || !ofOneMaster.includes(error.code)) throw error;
      // The call comes back to a master that has refused if the others cannot be reached.
      const isRoundOver = refusals.has(master);
      refusals.set(master, error);
      if (isRoundOver || refusals.size >= caller.masters) throw mostInformative(refusals) ?? error;
      caller.leave(master);
    }
  }
}

function mostInformative(refusals: ReadonlyMap<string, SkeinError>): SkeinError | undefined {
  const rank = ({ code }: SkeinError) => ofOneMaster.indexOf(code);
  return [...refusals.values()].toSorted((a, b) => rank(a) - rank(b))[0];
}
