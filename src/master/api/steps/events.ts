// The routes that send an event to a job, by its id or by its task and caller's id.

import type { SendEventRequest } from "../../../core/steps/events.ts";
import { checkEventSize } from "../../../protocol/apps/event-size.ts";
import { eventConflict } from "../../../protocol/apps/keep-first.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { readEventsIn } from "../../../protocol/model/steps.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { ArchivedStep } from "../../storage/archive/step-records.ts";
import { jobIsGone, rangesText } from "../../storage/store-error.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext, LinkedCall, RouteResponse } from "../http/handler.ts";
import { isFromOwnClient } from "../http/rejections.ts";
import { exactField, refuseTags } from "../http/validation.ts";
import { checkReserve } from "../jobs/submit.ts";
import { findNamedJob } from "../named/find.ts";
import { pinOf } from "../named/pin.ts";
import { isSameWithin, jsonIn } from "../named/stored-json.ts";
import { mayHaveLivedInGap, mayLackLast } from "../../records/whole-records.ts";

export async function handleSendEvent(
  context: ApiContext,
  call: LinkedCall<"sendEvent"> | LinkedCall<"sendNamedEvent">,
): Promise<RouteResponse<"sendEvent">> {
  const { master } = context;
  const { bearer: actor, body, params } = call;
  const { name } = params;
  const found = await findNamedJob(context, call, "send an event");
  const pin = "job" in params ? undefined : pinOf(call);
  const task = "task" in body ? body.task : undefined;
  const value = jsonOf(call.bytes, body);
  checkReserve(master);
  const request = { kind: "sendEvent", job: found, task, name, value, pin, actor } as const;
  const { outcome, job } = await proposeEvent(master, request);
  const late = () => {
    if (isFromOwnClient(call.request)) return { outcome: "late" } as const;
    throw lateEvent(name);
  };
  if (outcome === "accepted") return { outcome };
  if (outcome === "late") return late();
  if (outcome === "duplicate" && body.keepFirst) return { outcome };
  // The sender may be resending an event whose response was lost. It must not get `late` then, or it would refund a
  // payment that the job has used (Q4).
  const records = await master.archive.steps(job, task ?? 0, 0);
  const first = records.find((one) => one.type === "event" && one.name === name);
  if (!first && outcome === "ended")
    return checkComplete(master, job, task ?? 0, records).then(late);
  if (!body.keepFirst) await checkSameValue(context, name, first?.value, value);
  return { outcome: "duplicate" };
}

/**
 * The state does not know which events have been read. Few jobs reach the limit on events, so the archive is asked only
 * after a `too_large` refusal.
 */
async function proposeEvent(master: Master, request: SendEventRequest) {
  const bytes = request.value.length + 512;
  try {
    return await propose(master, request, bytes);
  } catch (error) {
    if (!(error instanceof SkeinError && error.code === "too_large")) throw error;
    const eventsRead = readEventsIn(await master.archive.steps(request.job, request.task ?? 0, 0));
    return propose(master, { ...request, eventsRead }, bytes);
  }
}

function lateEvent(name: string): SkeinError {
  const message = `The job will never read the event ${name}, because it has stopped waiting for it or has ended.`;
  const hint = "Do not resend it. If it reports an effect, such as a payment, reverse that.";
  return new SkeinError("conflict", message, { hint, outcome: "late" });
}

/** `first` is undefined if the archive lacks the record. @throws SkeinError `conflict` (I26) */
async function checkSameValue(
  context: ApiContext,
  name: string,
  first: string | undefined,
  value: string,
) {
  const stored = first && (await jsonIn(context, first));
  if (stored && isSameWithin(context, stored, value)) return;
  const which = stored
    ? "with another value"
    : "whose value is no longer stored, and cannot be compared with this one";
  throw eventConflict(name, which);
}

/**
 * An event that is not among an ended task's records is late only if those records are complete. @throws SkeinError
 * `archive_gone`
 */
async function checkComplete(
  master: Master,
  job: number,
  task: number,
  records: readonly ArchivedStep[],
): Promise<void> {
  const { archive } = master;
  const [row] = await archive.job(job);
  if (!row) throw jobIsGone();
  const hasHole = records.some(({ n }, i) => n !== i + 1);
  const mayLack = hasHole || (await mayLackLast(master, job, task));
  if (!mayLack && !(await mayHaveLivedInGap(master, row))) return;
  const message = `Job ${row.id} has finished, and may have received this event: the archive is missing batches ${rangesText(archive.lacks)}.`;
  const hint =
    "Do not assume that it was lost. Resend it once `skein status` no longer reports the gap.";
  throw new SkeinError("archive_gone", message, { hint });
}

function jsonOf(
  body: Uint8Array,
  { value = true, tagged }: { readonly value?: unknown; readonly tagged?: boolean | undefined },
): string {
  if (value === null) {
    throw new SkeinError("invalid", "An event's value cannot be null.", {
      hint: "ctx.waitFor returns null on timeout. If you omit the value, it defaults to true.",
    });
  }
  const json = exactField(body, "value", value);
  refuseTags(json, "The event", tagged);
  checkEventSize(Buffer.byteLength(json));
  return json;
}
