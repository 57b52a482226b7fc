// The running master's part of `why?waited=true` (X10). Its archive knows when the task ended, and when its
// earlier attempts ran. The point-in-time process finds the reasons.

import type { FastifyReply } from "fastify";
import type { AsOf } from "../../../protocol/point-in-time/as-of.ts";
import type { Span, Waited } from "../../point-in-time/questions.ts";
import type { AttemptRecord } from "../../storage/archive/archive.ts";
import type { ApiContext } from "../http/handler.ts";
import { untilClosed } from "../http/open-requests.ts";
import { runMsOf } from "../jobs/outcome-json.ts";

/** `name` is the task's, with its job's whole id. With `asOf`, only the wait up to that point in time counts. */
export async function waitedFor(
  { master, clock }: ApiContext,
  name: string,
  reply: FastifyReply,
  asOf?: AsOf,
): Promise<Waited> {
  const [job = "", number] = name.split("/");
  const task = Number(number);
  const [row] = await master.archive.job(job);
  const record = row && (await master.archive.task(row.number, task));
  const now = asOf ? Date.parse(asOf.time) : clock.wall();
  const until = Math.min(now, record?.outcome?.wall ?? Infinity);
  const runs = record?.attempts.map(runOf) ?? [];
  return master.pointInTime.ask("waited", { job, task, until, runs }, untilClosed(reply));
}

/**
 * `started` is too early if the cluster had no leader for a while before the start. The run time corrects that, if it is
 * known.
 */
function runOf(attempt: AttemptRecord): Span {
  const { started, ended, micros } = attempt;
  const byRunTime = micros > 0 ? Math.floor(ended - runMsOf(attempt)) : 0;
  return { from: Math.max(started, byRunTime) || ended, to: ended };
}
