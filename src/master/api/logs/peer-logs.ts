// The routes by which masters read each other's logs (docs/internals/logs.md). They use only this master's disk.
//
//   GET /v1/peer/logs?ask=             a log's bytes from a position, or the next bytes after a gap
//   GET /v1/peer/log-lines?ask=        a page of a job's lines
//   GET /v1/peer/given-log-lines?ask=  which of these lines a follower already got from this master

import { z } from "zod";
import { may } from "../../../protocol/access/may.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { jobIdPattern } from "../../../protocol/ids.ts";
import { peerLogPaths } from "../../masters/peers/peer-http.ts";
import type { Router } from "../http/guard.ts";
import type { ApiContext } from "../http/handler.ts";
import { cursorShape } from "./job-logs-cursor.ts";

const whole = z.int().min(0);
const job = z.string().regex(jobIdPattern);
const bytesAsk = z.object({ job, task: whole, attempt: whole, from: whole });
const linesAsk = z.object({
  job,
  ...cursorShape,
  since: z.number(),
  grep: z.string().max(1_000),
  stream: z.enum(["stdout", "stderr", "both"]),
  limit: z.int().min(1).max(1_000),
});
const givenAsk = z.object({ job, lines: z.array(z.string()), from: cursorShape.from });

const access = { may: may.replicate, act: "read the logs on one master's disk" };

export function bindPeerLogRoutes(router: Router, { master }: ApiContext): void {
  router.get(peerLogPaths.bytes, access, async (request, reply) => {
    const found = await master.keptLogs.store.read(parse(bytesAsk, request.query));
    if (!found) throw new SkeinError("not_found", "This master has no part of this log.");
    reply.header("content-type", "application/octet-stream");
    reply.header("skein-log-offset", found.offset);
    if (found.end !== null) reply.header("skein-log-end", found.end);
    return reply.send(Buffer.from(found.bytes));
  });
  router.get(peerLogPaths.lines, access, async (request, reply) => {
    const page = await master.keptLogs.ownLines(parse(linesAsk, request.query));
    return reply.header("content-type", "application/json").send(JSON.stringify(page));
  });
  router.get(peerLogPaths.given, access, async (request, reply) => {
    const given = await master.keptLogs.ownGiven(parse(givenAsk, request.query));
    return reply.header("content-type", "application/json").send(JSON.stringify(given));
  });
}

function parse<T>(schema: z.ZodType<T>, query: unknown): T {
  const { ask } = query as { ask?: string };
  try {
    return schema.parse(JSON.parse(ask ?? ""));
  } catch (error) {
    throw new SkeinError("bad_request", "This is not a valid peer query.", { cause: error });
  }
}
