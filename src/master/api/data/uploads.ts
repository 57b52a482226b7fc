// PUT /v1/payloads/:hash, POST /v1/payloads and POST /v1/payloads:check. Only the leader takes uploads,
// because it must know of a payload before it can write an entry that refers to it.

import type { Expected } from "../../data/relay/uploads.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { notLeading } from "../http/not-leading.ts";
import { UploadBody } from "../http/upload-body.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Master } from "../../wiring/parts.ts";
import { isKnownTo } from "./downloads.ts";

export function handlePutPayload(
  context: ApiContext,
  call: Call<"putPayload">,
): Promise<RouteResponse<"putPayload">> {
  return upload(context, call, { hash: call.params.hash, isBundle: call.query.bundle === "1" });
}

export function handlePostPayload(
  context: ApiContext,
  call: Call<"postPayload">,
): Promise<RouteResponse<"postPayload">> {
  return upload(context, call, {});
}

/** The journal's usage is not checked here: results also come this way, and they are never refused (J7). */
async function upload(
  { master }: ApiContext,
  { bearer, reply }: Pick<Call<"putPayload">, "bearer" | "reply">,
  expected: Expected,
): Promise<RouteResponse<"putPayload">> {
  using body = new UploadBody(reply.raw, master.relay.traffic, master.clock);
  if (!master.loop.leads) throw notLeading(master);
  const { hash } = expected;
  // The bytes of a stored payload are not hashed again, but an app must prove that it has them (D20).
  const mustProve = hash !== undefined && !isKnownTo(master, bearer, hash) && exists(master, hash);
  const trusted = mustProve ? {} : expected;
  const stored = await master.relay.uploads.store(body, { ...trusted, size: body.size });
  if (mustProve && stored.hash !== hash)
    throw new SkeinError("payload_differs", `The uploaded data does not match payload ${hash}.`);
  master.appPayloads.note(bearer.scope, [stored.hash]);
  return stored;
}

function exists({ payloads, blobs, loop }: Master, hash: string): boolean {
  const isUsed = loop.peek((state) => state.payloads.has(hash));
  return isUsed || payloads.has(hash) || blobs.sizeOf(hash) !== undefined;
}

export async function handleCheckUpload(
  { master }: ApiContext,
  { bearer, body }: Call<"checkUpload">,
): Promise<RouteResponse<"checkUpload">> {
  if (!master.loop.leads) throw notLeading(master);
  const { hash, size } = body;
  const asked = hash === undefined || isKnownTo(master, bearer, hash) ? body : { size };
  return { stored: (await master.relay.uploads.check(asked)) ?? null };
}
