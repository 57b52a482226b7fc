// Seals and opens the URL and the secret of a webhook (C10). Each is bound to its hook and its field.

import type { Hook, HookTarget } from "../../core/hooks/hook.ts";
import { seal, unseal } from "./sealing.ts";

export interface WebhookSecrets {
  readonly url: string;
  readonly secret: string | null;
}

export function sealWebhook(token: string, hook: string, open: WebhookSecrets): HookTarget {
  const url = seal(token, `hook ${hook} url`, open.url);
  const secret = open.secret === null ? null : seal(token, `hook ${hook} secret`, open.secret);
  return { kind: "webhook", url, secret };
}

/** Returns null if the hook is no webhook, and undefined if the cluster's token has changed since it was set. */
export function openWebhook(token: string, hook: Hook): WebhookSecrets | null | undefined {
  const { target } = hook.settings;
  if (target.kind !== "webhook") return null;
  const url = unseal(token, `hook ${hook.name} url`, target.url);
  const secret = target.secret && unseal(token, `hook ${hook.name} secret`, target.secret);
  return url === undefined || secret === undefined ? undefined : { url, secret };
}

export const lostWebhook =
  "The key that encrypted its URL was replaced by a restore or a key rotation.";
