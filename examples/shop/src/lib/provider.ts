// Calls the outside service that sends mails and refunds payments.

import type { TaskContext } from "skein";

export async function callProvider(ctx: TaskContext, path: string, body: object): Promise<void> {
  const response = await fetch(`${process.env.PROVIDER_URL}${path}`, {
    method: "POST",
    // A worker may die after this call, and the job then runs again.
    headers: { "content-type": "application/json", "idempotency-key": ctx.job },
    body: JSON.stringify(body),
    signal: ctx.signal,
  });
  await response.body?.cancel();
  if (response.status === 429) {
    throw ctx.retryAfter(response.headers.get("retry-after"), { pauseKey: true });
  }
  if (response.ok) return;
  const { status } = response;
  throw Object.assign(new Error(`The provider answered ${status}.`), { status });
}
