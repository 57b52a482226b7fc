// POST /v1/what-if. The point-in-time process does all the work.

import { parseWhen } from "../../../protocol/point-in-time/as-of.ts";
import type { WhatIfView } from "../../../protocol/point-in-time/what-if-routes.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { untilClosed } from "../http/open-requests.ts";

export function handleWhatIf(
  { master }: ApiContext,
  { body, reply }: Call<"whatIf">,
): Promise<WhatIfView> {
  const [since, until] = [body.since, body.until].map((text) => parseWhen(text ?? ""));
  return master.pointInTime.ask("whatIf", { ...body, since, until }, untilClosed(reply));
}
