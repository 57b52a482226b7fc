// POST /v1/what-if. The process of the past does all the work.

import { parseWhen } from "../../../protocol/past/as-of.ts";
import type { WhatIfView } from "../../../protocol/past/what-if-routes.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { untilClosed } from "../http/open-requests.ts";

export function handleWhatIf(
  { master }: ApiContext,
  { body, reply }: Call<"whatIf">,
): Promise<WhatIfView> {
  const [since, until] = [body.since, body.until].map((text) => parseWhen(text ?? ""));
  return master.past.ask("whatIf", { ...body, since, until }, untilClosed(reply));
}
