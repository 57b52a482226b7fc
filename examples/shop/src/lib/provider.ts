// Calls the outside service that sends mails and refunds payments.

import type { TaskContext } from "skein";

export function callProvider(
  ctx: TaskContext,
  path: string,
  body: object,
  { pauseKey = true } = {},
): Promise<void> {
  // A worker may die during the call. The step then runs again with this key, and so it does in a retry of the job.
  const headers = { "content-type": "application/json", "idempotency-key": ctx.stepKey("call") };
  return ctx.step("call", async () => {
    const request = { method: "POST", headers, body: JSON.stringify(body), signal: ctx.signal };
    const response = await fetch(`${process.env.PROVIDER_URL}${path}`, request);
    await response.body?.cancel();
    if (response.status === 429) {
      throw ctx.retryAfter(response.headers.get("retry-after"), { pauseKey });
    }
    if (response.ok) return;
    const { status } = response;
    throw Object.assign(new Error(`The provider responded with status ${status}.`), { status });
  });
}
