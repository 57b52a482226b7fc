// GET /v1/attempt/saves and PUT /v1/attempt/saves/:step: an attempt saves a value for the next attempt (R8). A saved
// value is stored in the same way as a kept value.

import { attemptOver, runningJob } from "../../../core/flows/children.ts";
import { present } from "../../../core/invariants.ts";
import { checkSave, savedBy } from "../../../core/saves/save.ts";
import { stepHeader } from "../../../protocol/headers/own-headers.ts";
import { propose, readState, toError } from "../../deciding/loop/propose.ts";
import { answered, type ApiContext, type Call, type RouteResponse } from "../http/handler.ts";
import { notLeading } from "../http/not-leading.ts";
import { UploadBody } from "../http/upload-body.ts";
import { checkCapacity } from "../jobs/submit.ts";
import { sendPayload } from "./downloads.ts";
import { takeValue } from "./keep.ts";
import { readLine } from "./kept-line.ts";

export async function handleSave(
  { master }: ApiContext,
  call: Call<"save">,
): Promise<RouteResponse<"save">> {
  using body = new UploadBody(call.reply.raw, master.relay.traffic, master.clock);
  const { step } = call.params;
  const asked = { ...present(call.bearer.taskToken, "the task token required by the route"), step };
  if (!master.loop.leads) throw notLeading(master);
  checkCapacity(master, call.bearer);
  // The core checks this again when it decides the request. Checking early avoids a wasted upload.
  const refusal = master.loop.peek((state) => checkSave(state, asked));
  if (refusal) throw toError(refusal);
  const { value, payloads, bytes } = await takeValue(master, call, body, `step-${step}`);
  await propose(master, { kind: "save", ...asked, value, payloads }, bytes);
  return { step };
}

export async function handleSaved(
  context: ApiContext,
  call: Call<"saved">,
): Promise<RouteResponse<"saved">> {
  const taskToken = present(call.bearer.taskToken, "the task token required by the route");
  // Ranks that read from masters which lag differently would continue from different steps.
  await context.reads.ready({ strong: true });
  const saved = await readState(context.master, (state) => {
    const job = runningJob(state, taskToken);
    if (!job) throw toError(attemptOver(taskToken));
    return savedBy(job, taskToken.task);
  });
  const reply = call.reply.header("cache-control", "no-store");
  if (!saved) {
    reply.code(204).send();
    return answered;
  }
  const headers = { "cache-control": "no-store", [stepHeader]: String(saved.step) };
  const isLine = call.query.as === "line";
  const { stored, file } = isLine ? { stored: undefined, file: undefined } : readLine(saved.value);
  if (stored) return sendPayload(context, call, { ...stored, type: "application/json", headers });
  if (file) return sendPayload(context, call, { hash: file.hash, headers });
  const type = isLine ? "application/x-ndjson" : "application/json";
  reply.headers(headers).type(type).send(`${saved.value}\n`);
  return answered;
}
