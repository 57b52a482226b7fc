// The routes that set, pause and remove a hook. No message here may repeat a URL or a secret (C10).

import type { HookChange, HookSettings, HookTarget } from "../../../core/hooks/hook.ts";
import { may } from "../../../protocol/access/may.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { HookChangedView, HookSettingsInput } from "../../../protocol/hooks/hook-routes.ts";
import { hookEventTypes } from "../../../protocol/model/hooks.ts";
import { isAmong } from "../../access/bearer.ts";
import { sealWebhook } from "../../access/webhook-secrets.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { requestKey } from "../jobs/idempotency-key.ts";
import { unusedTaskWarning } from "../jobs/unused-names.ts";
import { handleHook } from "./get.ts";

export async function handleSetHook(
  context: ApiContext,
  call: Call<"setHook">,
): Promise<HookChangedView> {
  const { body, params, bearer } = call;
  const on = hookEventTypes.filter((type) => body.on.includes(type));
  const tasks = [...new Set(body.for)].toSorted();
  if (tasks.length > 0 && !on.some((type) => type.startsWith("job."))) {
    const message = "`for` filters job events by task, but this hook has no job events.";
    throw invalid(message, "Omit it, or add an event such as job.failed.");
  }
  const target = targetOf(body, params.hook, context.master.token);
  const settings: HookSettings = { on, tasks, target, by: bearer.name };
  const { changed } = await change(context, call, { kind: "set", settings });
  const view = { ...(await handleHook(context, call)), changed };
  const warning = await unusedTaskWarning(context, tasks);
  return warning === undefined ? view : { ...view, warning };
}

function targetOf(
  { task, url, secret }: HookSettingsInput,
  name: string,
  token: string,
): HookTarget {
  if (task !== undefined && url === undefined) {
    if (secret === undefined) return { kind: "task", task };
    throw invalid(
      "Only a webhook can have a secret, but this hook runs a task.",
      "Omit the secret.",
    );
  }
  if (task !== undefined || url === undefined) {
    const hint = "Specify one of them. To use both, create two hooks.";
    throw invalid("A hook needs either a task or a webhook URL.", hint);
  }
  const parsed = URL.canParse(url) ? new URL(url) : undefined;
  if (parsed?.protocol !== "https:" && parsed?.protocol !== "http:") {
    const hint = "Specify a full URL that begins with https:// or http://.";
    throw invalid("The webhook URL is not a valid HTTP URL.", hint);
  }
  if (parsed.username !== "" || parsed.password !== "") {
    const hint = "Remove them. Set a secret instead, and verify the signature in the receiver.";
    throw invalid("A webhook URL cannot contain a username or password.", hint);
  }
  if (secret !== undefined && !/^whsec_[A-Za-z0-9+/]{32,86}={0,2}$/.test(secret)) {
    const message = 'A webhook secret must be "whsec_" followed by 24 to 64 bytes in base64.';
    throw invalid(message, 'Generate one: echo "whsec_$(openssl rand -base64 32)"');
  }
  return sealWebhook(token, name, { url: parsed.href, secret: secret ?? null });
}

function invalid(message: string, hint: string): SkeinError {
  return new SkeinError("invalid", message, { hint });
}

export async function handlePauseHook(
  context: ApiContext,
  call: Call<"pauseHook">,
): Promise<HookChangedView> {
  const { paused, reason = "" } = call.body;
  const what: HookChange = paused ? { kind: "paused", reason } : { kind: "resumed" };
  const { changed } = await change(context, call, what);
  return { ...(await handleHook(context, call)), changed };
}

export async function handleRemoveHook(
  context: ApiContext,
  call: Call<"removeHook">,
): Promise<RouteResponse<"removeHook">> {
  await change(context, call, { kind: "removed" });
  return { name: call.params.hook, done: true };
}

type HookCall = Pick<Call<"removeHook">, "bearer" | "params" | "request">;

function change({ master }: ApiContext, { bearer, params, request }: HookCall, what: HookChange) {
  const name = params.hook;
  // The journal keeps a hash of this. With a hash of the body, a reader could test guesses of the URL.
  const content = Buffer.from(JSON.stringify([name, what]));
  const key = requestKey({ request, own: undefined, scope: "default hook", content });
  const who = { by: bearer.name, actor: bearer, anyOwner: isAmong(bearer, may.operate) };
  return propose(master, { kind: "changeHook", name, change: what, key, ...who }, content.length);
}
