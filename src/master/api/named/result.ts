// GET /v1/tasks/:task/jobs/:id/result: the state of a named job, and its result or error as the slot wrote it. A
// stored result is inlined, because a producer may not read payloads.

import { toPlain } from "../../../protocol/data/decode.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { isEndState, type StoredPayload } from "../../../protocol/model.ts";
import { sizeText } from "../../../protocol/text.ts";
import { JsonText, type ApiContext, type Call } from "../http/handler.ts";
import { notLeading } from "../http/not-leading.ts";
import { outcomeError, storedOf } from "../jobs/outcome-json.ts";
import { handleNamedJob } from "./by-id.ts";

/** The master holds the whole answer in memory. */
const storedBytesMax = 16 * 1024 * 1024;
const storedMs = 30_000;

export async function handleNamedResult(
  context: ApiContext,
  call: Call<"namedResult">,
): Promise<JsonText> {
  const { id: jobId, number, state } = await handleNamedJob(context, { ...call });
  if (!isEndState(state)) return new JsonText(JSON.stringify({ jobId, state }));
  const { outcome } = await context.master.archive.task(number, 0);
  if (!outcome) throw gone(jobId, "is not in this master's archive");
  if (state !== "succeeded") {
    return new JsonText(JSON.stringify({ jobId, state, error: outcomeError(outcome) }));
  }
  const stored = storedOf(outcome);
  const value = stored ? await readStored(context, jobId, stored) : Buffer.from(outcome.value);
  const written = value.length === 0 ? "null" : value.toString();
  const result = call.query.plain ? toPlain(written) : written;
  return new JsonText(`{"jobId":"${jobId}","state":"${state}","result":${result}}`);
}

async function readStored(
  { master }: ApiContext,
  job: string,
  { hash, size, encoding }: StoredPayload,
): Promise<Buffer> {
  if (size > storedBytesMax || encoding !== "json") {
    const what = encoding === "json" ? `has more than ${sizeText(storedBytesMax)}` : "is not JSON";
    throw new SkeinError("too_large", `The result of job ${job} ${what}.`, {
      hint: `Read it with \`skein results ${job}\`, or let the task store it and return its address.`,
    });
  }
  if (!master.loop.peek(({ payloads }) => payloads.has(hash))) throw gone(job, "was freed");
  const { finder } = master.relay;
  const isKnown = (await finder.size(hash)) !== undefined;
  const pieces = isKnown && (await finder.open({ hash, size }, AbortSignal.timeout(storedMs)));
  if (!pieces) {
    // Only the leader knows whether a worker with a copy may return.
    throw (master.loop.leads ? finder.mayReturn(hash) : notLeading(master)) ?? gone(job, "is gone");
  }
  const all: Uint8Array[] = [];
  for await (const piece of pieces) all.push(Buffer.from(piece));
  return Buffer.concat(all);
}

function gone(job: string, what: string): SkeinError {
  return new SkeinError("archive_gone", `The result of job ${job} ${what}.`, {
    hint: `To compute it anew: \`skein job retry ${job} --again\`.`,
  });
}
