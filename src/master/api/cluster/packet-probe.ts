// POST /v1/probe: takes and returns padding, so that `skein doctor` can see whether large packets arrive.

import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";

export async function handleProbe(
  _context: ApiContext,
  { body }: Call<"probe">,
): Promise<RouteResponse<"probe">> {
  return { padding: "x".repeat(body.answerBytes) };
}
