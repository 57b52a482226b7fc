// The routes that send an event to a job, by its id or by its task and caller's id.

import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { EventOutcome } from "../../../protocol/model.ts";
import { sizeText } from "../../../protocol/text.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { findOwnJob } from "../jobs/owner.ts";
import { checkCapacity } from "../jobs/submit.ts";
import { findNamedJob } from "../named/find.ts";

interface Sent {
  readonly job: number;
  readonly task?: number | undefined;
  readonly name: string;
  readonly value?: unknown;
}

export async function handleSendEvent(
  context: ApiContext,
  call: Call<"sendEvent">,
): Promise<RouteResponse<"sendEvent">> {
  const job = await findOwnJob(context, call);
  return { outcome: await send(context, call, { ...call.body, job, name: call.params.name }) };
}

export async function handleSendNamedEvent(
  context: ApiContext,
  call: Call<"sendNamedEvent">,
): Promise<RouteResponse<"sendNamedEvent">> {
  const job = await findNamedJob(context, call);
  return { outcome: await send(context, call, { ...call.body, job, name: call.params.name }) };
}

async function send(
  { master }: ApiContext,
  { bearer: actor }: Pick<Call<"sendEvent">, "bearer">,
  { job, task, name, value: given = true }: Sent,
): Promise<EventOutcome> {
  const value = jsonOf(given);
  checkCapacity(master);
  const request = { kind: "sendEvent", job, task, name, value, actor } as const;
  const { outcome } = await propose(master, request, value.length + 512);
  if (outcome !== "ended") return outcome;
  // The sender may be repeating an event whose answer was lost, and must not refund what the job has used.
  const records = await master.archive.steps(job, task ?? 0, 0);
  if (records.some((one) => one.type === "event" && one.name === name)) return "duplicate";
  const [row] = await master.archive.job(job);
  if (!row) throw new SkeinError("not_found", "The job is no longer in the archive.");
  return "late";
}

function jsonOf(value: unknown): string {
  if (value === null) {
    throw new SkeinError("invalid", "The value of an event cannot be null.", {
      hint: "ctx.waitFor returns null for a timeout. Leave the value out, and it is true.",
    });
  }
  const json = JSON.stringify(value);
  const bytes = Buffer.byteLength(json);
  if (bytes <= limits.jobEventBytesMax) return json;
  const message = `The event has ${sizeText(bytes)}, more than ${sizeText(limits.jobEventBytesMax)}.`;
  throw new SkeinError("too_large", message, { hint: "Send an id, and let a step load the data." });
}
