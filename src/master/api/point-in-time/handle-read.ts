// The running master's part of a read with `at`. It authorizes the caller, and forwards the query to the point-in-time
// process. It adds no current data to the response.

import { may } from "../../../protocol/access/may.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { atHeader, type AsOf } from "../../../protocol/point-in-time/as-of.ts";
import { requireAccess } from "../../access/bearer.ts";
import type { MissingJob, PointInTimeRead } from "../../point-in-time/questions.ts";
import type { Master } from "../../wiring/parts.ts";
import type { PointInTimeHandler } from "../http/handler.ts";
import { untilClosed } from "../http/open-requests.ts";
import { waitedFor } from "../tasks/waited.ts";

export const handlePointInTime: PointInTimeHandler = async (context, { route, when }, call) => {
  const { master } = context;
  // A worker may read its own current state, but point-in-time queries need a viewer's rights.
  requireAccess(call.bearer, { may: may.view, act: "query past states" });
  // The cast is safe: `call` was validated by the schemas of this route.
  const read = { route, when, params: call.params, query: call.query } as PointInTimeRead;
  const found = await master.pointInTime.ask("read", read, untilClosed(call.reply));
  const { asOf } = found;
  call.reply.header(atHeader, asOf.time);
  if ("missing" in found) throw await missingJob(master, found.missing, asOf);
  const { view } = found;
  if (read.route !== "why" || !read.query.waited || !("task" in view)) return { ...view, asOf };
  return { ...view, waited: await waitedFor(context, String(view.task), call.reply, asOf), asOf };
};

/** A historical state has only the jobs that were in memory then (X7). */
async function missingJob(
  { archive }: Master,
  { ref, nextJob }: MissingJob,
  { time }: AsOf,
): Promise<SkeinError> {
  const rows = await archive.job(ref);
  const ended = rows.find(({ number }) => number < nextJob);
  if (ended) {
    return new SkeinError("not_found", `Job ${ref} had finished before ${time}.`, {
      hint: `A finished job does not change, so query its current state: skein job get ${ref}`,
    });
  }
  const [later] = rows.toSorted((a, b) => a.number - b.number);
  if (!later) return new SkeinError("not_found", `There was no job ${ref} at ${time}.`);
  const created = new Date(later.created).toISOString();
  return new SkeinError(
    "not_found",
    `Job ${ref} was submitted at ${created}, after the requested time.`,
    {
      hint: "Specify a later time.",
    },
  );
}
