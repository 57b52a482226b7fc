// PUT and DELETE /v1/data/:name: keep a value or a file under a name, and remove it.

import { Readable } from "node:stream";
import { checkKeep, findName } from "../../../core/data/names.ts";
import { may } from "../../../protocol/access/may.ts";
import type { NameView } from "../../../protocol/data/data-views.ts";
import { parseDuration } from "../../../protocol/units/duration.ts";
import { fileTag } from "../../../protocol/data/values.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { filesIn, isReferenceLine } from "../../../protocol/lines.ts";
import { isAmong } from "../../access/bearer.ts";
import { propose, readState, toError } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import { asLeader } from "../http/final-answers.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { notLeading } from "../http/not-leading.ts";
import type { MemoryClaim } from "../http/request-memory.ts";
import { UploadBody } from "../http/upload-body.ts";
import { requestKey } from "../jobs/idempotency-key.ts";
import { requireKnown, securePayloads } from "../jobs/named-payloads.ts";
import { checkCapacity } from "../jobs/submit.ts";
import { jsonLine, nameView, payloadsOf, readLine } from "./kept-line.ts";

/** A master parses a JSON body in one piece. The SDK stores larger values first, and sends a reference. */
const jsonBytesMax = 4 * 2 ** 20;
const namespace = "default";

export async function handleKeep(context: ApiContext, call: Call<"keep">): Promise<NameView> {
  const { master } = context;
  // This comes first, because it also disposes of the body of a refused request.
  using body = new UploadBody(call.reply.raw, master.relay.traffic, master.clock);
  if (!master.loop.leads) throw notLeading(master);
  return await asLeader(context, () => keep(context, call, body));
}

async function keep(
  { master, clock }: ApiContext,
  call: Call<"keep">,
  body: UploadBody,
): Promise<NameView> {
  const asked = askedBy(call);
  const forMs = timeOf(call.query.for);
  checkCapacity(master, call.bearer);
  // The core checks this again when it decides the request. Checking early avoids a wasted upload.
  const now = { wall: clock.wall(), memory: master.memory.masters() };
  const refusal = master.loop.peek((state) => checkKeep({ state, ...now }, asked));
  if (refusal) throw toError(refusal);
  const { value, payloads, bytes } = await takeValue(master, call, body, asked.name);
  const key = keyOf(call, `${forMs} ${value}`);
  // Only the core checks this, because only the core can recognize a resent request.
  const isNew = call.query.replace === "0";
  const request = {
    kind: "keep",
    ...asked,
    namespace,
    value,
    payloads,
    forMs,
    isNew,
    key,
  } as const;
  await propose(master, request, bytes);
  const keptWall = clock.wall();
  const kept = await readState(master, (state) => findName(state, asked.name, keptWall));
  // Another request may have replaced the value already.
  const own = { ...asked, value, keptWall, untilWall: forMs === 0 ? 0 : keptWall + forMs };
  return nameView(kept?.value === value ? kept : own);
}

export async function handleRemoveName(
  { master }: ApiContext,
  call: Call<"removeName">,
): Promise<RouteResponse<"removeName">> {
  await propose(master, { kind: "removeName", ...askedBy(call), key: keyOf(call, "") });
  return { name: call.params.name, done: true };
}

type NameCall = Pick<Call<"keep">, "bearer" | "params" | "request">;

function askedBy({ bearer, params }: NameCall) {
  return { name: params.name, by: bearer.name, anyOwner: isAmong(bearer, may.operate) };
}

function keyOf({ request }: NameCall, content: string) {
  const scope = `${namespace} data`;
  return requestKey({ request, own: undefined, scope, content: Buffer.from(content) });
}

function timeOf(text: string | undefined): number {
  if (text === undefined) return 0;
  const ms = parseDuration(/^\d+$/.test(text) ? Number(text) : text, "for");
  if (ms > 0) return ms;
  throw new SkeinError("invalid", "for: the duration must be greater than zero.", {
    hint: "Omit it to keep the value until it is removed.",
  });
}

type ValueCall = Pick<Call<"save">, "bearer" | "query" | "request" | "claim">;

/** Reads and stores a request's value. A body that is not JSON becomes a file called `name`. */
export async function takeValue(master: Master, call: ValueCall, body: UploadBody, name: string) {
  const value = await lineOf(master, call, body, name);
  const payloads = payloadsOf(readLine(value));
  requireKnown(master, call.bearer, payloads);
  await securePayloads(master, payloads, { lines: Buffer.from(value) });
  return { value, payloads, bytes: value.length + payloads.length * 140 + 1_024 };
}

async function lineOf(
  { relay, appPayloads }: Master,
  call: ValueCall,
  body: UploadBody,
  name: string,
): Promise<string> {
  const [type = ""] = call.request.raw.headersDistinct["content-type"] ?? [];
  const isLine = call.query.as === "line";
  if (!isLine && !/^application\/json\s*(;|$)/i.test(type)) {
    const stored = await relay.uploads.store(body, { size: body.size });
    appPayloads.note(call.bearer.scope, [stored.hash]);
    return JSON.stringify(fileTag({ ...stored, encoding: "bytes", name }));
  }
  const bytes = await whole(body, call.claim);
  if (isLine && isReferenceLine(bytes)) return `@${jsonLine(bytes.subarray(1), call.claim)}`;
  const json = Buffer.from(jsonLine(bytes, call.claim));
  if (json.length <= limits.inlineBytesMax) return json.toString();
  const stored = await relay.uploads.store(Readable.from([json]), { size: json.length });
  appPayloads.note(call.bearer.scope, [stored.hash]);
  const files = filesIn(json).map(({ hash, size }) => ({ $skein: "File", hash, size }));
  return `@${JSON.stringify({ stored, ...(files.length > 0 && { files }) })}`;
}

async function whole(body: UploadBody, claim: MemoryClaim): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of body) {
    bytes += piece.length;
    if ((body.size ?? bytes) > jsonBytesMax) {
      throw new SkeinError("too_large", "A JSON body is limited to 4 MiB on this route.", {
        hint: "To store it as a file, use a different Content-Type. The SDK can store larger values.",
      });
    }
    claim.holdBody(bytes);
    pieces.push(piece);
  }
  return Buffer.concat(pieces);
}
