// POST /v1/jobs:submit: several submits in one request. HTTP costs more than deciding a small job, so a busy
// client shares it. Each submit is decided as if it had come alone.

import { SkeinError, toProblem } from "../../../protocol/errors.ts";
import { JsonText, type ApiContext, type Call } from "../http/handler.ts";
import { handleSubmit } from "./submit.ts";

export async function handleSubmitJobs(
  context: ApiContext,
  { bearer, body, request, reply }: Call<"submitJobs">,
): Promise<JsonText> {
  const items = body.submits.map(async (submit) => {
    const headers = {
      "content-type": "application/x-ndjson",
      "idempotency-key": submit.idempotencyKey,
      traceparent: submit.traceparent,
    };
    const bytes = Buffer.from(submit.body);
    try {
      const call = { bearer, bytes, query: {}, request: { headers, raw: request.raw }, reply };
      const { text } = await handleSubmit(context, call);
      return `{"job":${String(text)}}`;
    } catch (error) {
      if (!(error instanceof SkeinError)) throw error;
      return JSON.stringify({ problem: toProblem(error) });
    }
  });
  return new JsonText(`{"items":[${(await Promise.all(items)).join()}]}`);
}
