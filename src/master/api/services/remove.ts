// DELETE /v1/services/:service: lets a service's replicas leave, after which the service is gone.

import { may } from "../../../protocol/access/may.ts";
import { isAmong } from "../../access/bearer.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { requestKey } from "../jobs/idempotency-key.ts";
import { waitUntilDone } from "./waiting.ts";

export async function handleRemoveService(
  context: ApiContext,
  { bearer, params, query, request, reply }: Call<"removeService">,
): Promise<RouteResponse<"removeService">> {
  const { master } = context;
  const name = params.service;
  const content = Buffer.from(name);
  const key = requestKey({ request, own: undefined, scope: "default removal", content });
  const who = { by: bearer.name, actor: bearer, anyOwner: isAmong(bearer, may.operate) };
  await propose(master, { kind: "removeService", name, key, ...who });
  return waitUntilDone(context, { ms: query.wait ?? 0, response: reply.raw }, () =>
    // A service of this name that is not being removed is a new one.
    readState(master, ({ services }) => ({ name, done: !services.get(name)?.record.removed })),
  );
}
