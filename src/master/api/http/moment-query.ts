// Reads `?at=`. Every route looks for it, because a route that ignored it would answer about now (X9).

import type { FastifyReply, FastifyRequest } from "fastify";
import { z } from "zod";
import { present } from "../../../core/invariants.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { atHeader, isMomentRoute, parseWhen } from "../../../protocol/past/as-of.ts";
import { when } from "../../../protocol/past/when-field.ts";
import type { RouteName } from "../../../protocol/routes.ts";
import { preferredWaitMs } from "./get-response.ts";
import type { AskedMoment } from "./handler.ts";
import { schemaError } from "./validation.ts";

export const momentQuery = z.object({ at: when.optional() });

interface Query {
  readonly at?: unknown;
  readonly wait?: unknown;
  readonly waited?: unknown;
}

/** Whether the process of the past takes part in the answer. */
export function looksBack({ query }: FastifyRequest): boolean {
  const { at, waited } = query as Query;
  return at !== undefined || waited === "true";
}

/** Returns undefined for a request about now. @throws SkeinError `bad_request` */
export function askedMoment(
  route: RouteName,
  request: FastifyRequest,
  reply: FastifyReply,
): AskedMoment | undefined {
  const { at, wait } = request.query as Query;
  if (at === undefined) return undefined;
  if (!isMomentRoute(route)) throw noMoments(request);
  const parsed = momentQuery.safeParse({ at });
  if (!parsed.success) throw schemaError("bad_request", "The query", parsed.error);
  const text = present(parsed.data.at, "at");
  // An error has the header, too. So a client can tell it from the error of a master that ignores `at`.
  reply.header(atHeader, text);
  if (wait !== undefined || (route === "job" && preferredWaitMs(request) !== undefined)) {
    throw new SkeinError(
      "bad_request",
      "A request for a moment cannot wait: the past does not change.",
      {
        hint: "Leave out either wait or at.",
      },
    );
  }
  return { route, when: present(parseWhen(text), "a valid moment") };
}

function noMoments({ method, url }: FastifyRequest): SkeinError {
  const path = url.split("?", 1)[0]?.slice(0, 200);
  return new SkeinError("bad_request", `${method} ${path} cannot answer for a moment.`, {
    hint:
      "`at` works on GET of /v1/status, and of jobs, tasks, workers, queues, services and schedules: their lists, each one, and why. " +
      "Results, errors and logs never change, so ask for them without it.",
  });
}
