// Explains a `key_reused` error: which job the key belongs to, when it was submitted, and what differs now.
// The usual cause is that the code changed between two runs of a program.

import type { SubmitRequest } from "../../../core/commands/submit.ts";
import type { Refusal } from "../../../core/refusal.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { JobSpec } from "../../../protocol/model.ts";
import { toError } from "../../context.ts";
import type { ApiContext } from "../http/handler.ts";
import { specOfRow } from "./job-rows.ts";
import { seeJob } from "./lookup.ts";

/** Turns a refused submit into an error, with details about the job that owns the key. */
export async function refusalOf(
  context: ApiContext,
  { spec, key }: SubmitRequest,
  refusal: Refusal,
): Promise<SkeinError> {
  const { job: number } = refusal;
  if (number === undefined || key?.kind !== "user") return toError(refusal);
  const known = await seeJob(
    context,
    number,
    (job) => ({ id: job.id, spec: job.spec, created: job.createdWall }),
    (row) => ({ id: row.id, spec: specOfRow(row), created: row.created }),
  ).catch(() => undefined); // The job has left the archive too, so there are no details.
  if (!known) return toError(refusal);
  const { code } = known.spec;
  const own = JSON.stringify(key.key.slice(spec.namespace.length + 1));
  const since = ago(context.clock.wall() - known.created);
  const what = difference(known.spec, spec);
  const message = `The key ${own} stands for job ${known.id.slice(0, 8)}, submitted ${since} with ${what}.`;
  return new SkeinError(refusal.code, message, {
    hint: "Use another key.",
    job: known.id,
    ...(code.kind === "function" ? { bundle: code.bundle } : {}),
  });
}

function difference(known: JobSpec, spec: JobSpec): string {
  if (known.task !== spec.task) return "another task";
  if (JSON.stringify(known.code) !== JSON.stringify(spec.code)) return "other code";
  const options = (one: JobSpec) =>
    JSON.stringify({ ...one, traceparent: undefined, by: undefined });
  return options(known) === options(spec) ? "other inputs" : "other options";
}

function ago(ms: number): string {
  const minutes = Math.floor(ms / 60_000);
  if (minutes < 1) return "just now";
  return minutes < 120 ? `${minutes} min ago` : `${Math.floor(minutes / 60)} h ago`;
}
