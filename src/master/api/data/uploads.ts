// PUT /v1/payloads/:hash, POST /v1/payloads and POST /v1/payloads:check. Only the leader takes uploads,
// because it must know of a payload before it can write an entry that refers to it.

import type { Expected } from "../../data/relay/uploads.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { notLeading } from "../http/not-leading.ts";
import { UploadBody } from "../http/upload-body.ts";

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
  { reply }: Pick<Call<"putPayload">, "reply">,
  expected: Expected,
): Promise<RouteResponse<"putPayload">> {
  using body = new UploadBody(reply.raw, master.relay.traffic);
  if (!master.loop.leads) throw notLeading(master);
  return await master.relay.uploads.store(body, { ...expected, size: body.size });
}

export async function handleCheckUpload(
  { master }: ApiContext,
  { body }: Call<"checkUpload">,
): Promise<RouteResponse<"checkUpload">> {
  if (!master.loop.leads) throw notLeading(master);
  return { stored: (await master.relay.uploads.check(body)) ?? null };
}
