// DELETE /v1/apps/:app.

import { propose } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";

export async function handleRemoveApp(
  { master }: ApiContext,
  { bearer: actor, params: { app } }: Call<"removeApp">,
): Promise<RouteResponse<"removeApp">> {
  const { removed } = await propose(master, { kind: "removeApp", app, actor }, 4_096);
  return { name: app, removed };
}
