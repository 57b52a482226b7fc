// The built-in task that calls a webhook, as https://www.standardwebhooks.com specifies it.
//
// The URL is a secret (C10). The errors of `fetch` name the host, and a response may repeat the path. So an error
// from here has only a status or a code, and no cause.

import { createHmac } from "node:crypto";
import type { HookWorkView } from "../../../protocol/hooks/hook-routes.ts";
import { limits } from "../../../protocol/limits.ts";
import { duration } from "../../../text/format.ts";
import { webhookBody } from "./webhook-body.ts";

export async function callWebhook(
  { events, webhook }: HookWorkView,
  { signal }: { readonly signal: AbortSignal },
  timeoutMs: number = limits.webhookTimeoutMs,
): Promise<{ status: number }> {
  if (!webhook?.url) throw failure("The hook has been removed, or no longer has a webhook.", true);
  const body = webhookBody(events, webhook.counts);
  const id = `msg_${webhook.id}`;
  const timestamp = String(Math.floor(Date.now() / 1_000));
  const { secret } = webhook;
  const headers = {
    "content-type": "application/json",
    "user-agent": "skein",
    "webhook-id": id,
    "webhook-timestamp": timestamp,
    ...(secret !== null && { "webhook-signature": signature(secret, id, timestamp, body) }),
  };
  const late = AbortSignal.timeout(timeoutMs);
  const either = AbortSignal.any([signal, late]);
  const request = { method: "POST", headers, body, redirect: "manual", signal: either } as const;
  const response = await fetch(webhook.url, request).catch((error: unknown) => {
    signal.throwIfAborted();
    if (late.aborted) throw failure(`The webhook did not respond within ${duration(timeoutMs)}.`);
    throw failure(`The webhook could not be reached${codeOf(error)}.`);
  });
  // Only the status counts, so a body that breaks off changes nothing.
  await response.body?.cancel().catch(() => {});
  const { status, ok } = response;
  if (ok) return { status };
  const isRedirect = status >= 300 && status < 400;
  const why = isRedirect ? ", and redirects are not followed" : "";
  throw failure(`The webhook responded with status ${status}${why}.`, status === 410);
}

export function signature(secret: string, id: string, timestamp: string, body: string): string {
  const key = Buffer.from(secret.slice("whsec_".length), "base64");
  return `v1,${createHmac("sha256", key).update(`${id}.${timestamp}.${body}`).digest("base64")}`;
}

function codeOf(error: unknown): string {
  const cause = error instanceof Error ? error.cause : undefined;
  const code = cause instanceof Error && "code" in cause ? String(cause.code) : "";
  return /^[A-Z][A-Z_0-9]*$/.test(code) ? ` (${code})` : "";
}

/** The spec of a webhook's job lists the name of the final error. */
function failure(message: string, isFinal = false): Error {
  const name = isFinal ? "WebhookGone" : "WebhookFailed";
  const hint = "Check the receiver, or set the hook again. Each attempt uses its current URL.";
  return Object.assign(new Error(message), { name, hint });
}
