// PUT /v1/jobs/:job/parts/:part and POST /v1/jobs/:job/close: add inputs to an open job, then close it.

import type { PartInput } from "../../../core/jobs/create.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { hashPattern } from "../../../protocol/ids.ts";
import type { JobView } from "../../../protocol/views.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { toPart } from "./input-lines.ts";
import { checkArchived, retiredView, readJob } from "./lookup.ts";
import { requireKnown, securePart } from "./named-payloads.ts";
import { findOwnJob } from "./owner.ts";
import { unlessPartRepeated } from "./resuming/repeated-map.ts";
import { closeResumed } from "./resuming/reuse-results.ts";
import { startRun } from "./retrying/submitted.ts";
import { inputFieldsOf, withStoredFields } from "./stored-fields.ts";
import { checkCapacityForJobs } from "./submit.ts";
import { jobView, viewOfRow } from "./view.ts";
import { referredJobs, requireUpstreamInScope } from "./app-scope.ts";

export async function handlePart(
  context: ApiContext,
  call: Call<"part">,
): Promise<RouteResponse<"part">> {
  const { master } = context;
  const { params, query, bytes } = call;
  checkCapacityForJobs(master, call.bearer);
  context.poisoned.check(bytes);
  const payloads = query.payloads ? query.payloads.split(",") : [];
  if (!payloads.every((hash) => hashPattern.test(hash))) {
    throw new SkeinError(
      "bad_request",
      "payloads: expected comma-separated hashes of 64 hex digits",
    );
  }
  const input = toPart(bytes, payloads);
  const job = await findOwnJob(context, call);
  const { scope } = call.bearer;
  if (scope) await requireUpstreamInScope(context, scope, referredJobs(input.bytes));
  requireKnown(master, call.bearer, input.payloads, input.bytes);
  await securePart(master, job, input);
  const spec = master.loop.peek(({ jobs }) => jobs.get(job)?.spec);
  const fields = spec ? inputFieldsOf(master, spec) : [];
  const read = fields.length > 0 ? await withStoredFields(master, fields, input) : input;
  try {
    const request = { kind: "part", job, part: params.part, input: read, ...sender(call) } as const;
    const { tasks } = await unlessPartRepeated(context, job, input, () =>
      propose(master, request, bytes.length + 256),
    );
    return { tasks };
  } catch (error) {
    context.poisoned.note(bytes, error);
    const retired = error instanceof SkeinError && error.code === "not_found";
    if (!retired) throw error;
    return archivedPart(context, job, query.first, input).catch(async (refusal: unknown) => {
      // The core starts the attempt over if this is an inherited child, and refuses in any case.
      if (
        call.bearer.taskToken &&
        refusal instanceof SkeinError &&
        refusal.code === "part_differs"
      ) {
        const request = { kind: "close", job, parts: null, differs: true } as const;
        await propose(master, { ...request, from: call.bearer.taskToken }).catch(() => {});
      }
      throw refusal;
    });
  }
}

/** A task may be sending to a child that it has claimed, and the core then compares the inputs (F2). */
function sender({ bearer }: Call<"part"> | Call<"close">) {
  return { actor: bearer, ...(bearer.taskToken && { from: bearer.taskToken }) };
}

/** Handles a part sent again for a retired job, by comparing it with the archived inputs. */
async function archivedPart(
  context: ApiContext,
  job: number,
  first: number | undefined,
  input: PartInput,
): Promise<RouteResponse<"part">> {
  await checkArchived(context, job);
  const { id, tasks } = await readJob(context, job, jobView, viewOfRow);
  if (first === undefined || first >= tasks) {
    throw new SkeinError("job_closed", `Job ${id} is closed.`);
  }
  const found = await context.master.archive.inputs(job, first, input.count);
  if (Buffer.compare(found.bytes, input.bytes) === 0) return { tasks };
  throw new SkeinError("part_differs", `Job ${id} has different inputs starting at task ${first}.`);
}

export async function handleClose(context: ApiContext, call: Call<"close">): Promise<JobView> {
  const job = await findOwnJob(context, call);
  const retired = await retiredView(context, job);
  if (retired) return retired;
  const parts = call.body.parts ?? null;
  const { master } = context;
  const spec = master.loop.peek(({ jobs }) => jobs.get(job)?.spec);
  // The new run of a child is complete only with its progress (F2).
  const isNewRun = Boolean(spec?.firstRun && spec.childOf);
  if (isNewRun) await startRun(context, job, { from: call.bearer.taskToken, inParts: true });
  const isResumed = spec?.resumes !== undefined;
  if (isResumed && (await closeResumed(context, job, parts)))
    return readJob(context, job, jobView, viewOfRow);
  const confirmsInputs = parts !== null && !isNewRun && !isResumed;
  await propose(master, { kind: "close", job, parts, confirmsInputs, ...sender(call) });
  return readJob(context, job, jobView, viewOfRow);
}
