// POST /v1/attempt/passed: an attempt continues past the failures of these children, which are then final (F2). A
// repeat changes nothing.

import { present } from "../../../core/invariants.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";

export async function handlePassed(
  { master }: ApiContext,
  { bearer, body: { children }, bytes }: Call<"passed">,
): Promise<RouteResponse<"passed">> {
  const { job, task, attempt } = present(bearer.taskToken, "the task token required by the route");
  await propose(master, { kind: "pass", job, task, attempt, children }, 4 * bytes.length + 256);
  return {};
}
