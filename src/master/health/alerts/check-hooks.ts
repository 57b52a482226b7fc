// Finds hooks that have stopped. Such a hook leaves no failed job that anybody would notice.

import type { Hook } from "../../../core/hooks/hook.ts";
import { checkSubmitter } from "../../../core/schedules/fire.ts";
import type { State } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { limits } from "../../../protocol/limits.ts";
import { count } from "../../../text/format.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { restoredReason } from "../../../display/schedule-text.ts";
import { lostWebhook, openWebhook } from "../../access/webhook-secrets.ts";
import { raise } from "./raise.ts";
import { restoredText } from "./sentences.ts";

/** `token` is the cluster's own. */
export function checkHooks(state: State, token: string, wall: number): Alert[] {
  const alerts = [...state.hooks.values()].flatMap((hook) => {
    if (hook.paused !== null) return checkPaused(hook);
    const stopped = whyHookStopped(state, hook, token, wall);
    if (!stopped) return [];
    const hint = stopped.hint ?? `skein hook get ${hook.name}`;
    return raise("HookStopped", `Hook ${hook.name} has stopped. ${stopped.why}`, {
      about: hook.name,
      hint,
    });
  });
  return [...alerts.slice(0, pastLimits.alertsEachMax), ...checkRestored(state)];
}

/** A pause is deliberate, but a forgotten one would eventually fill the memory. */
function checkPaused({ name, paused, waiting }: Hook): Alert[] {
  if (waiting.length < limits.hookWaitingMax || paused === restoredReason) return [];
  const text = `Hook ${name} is paused, and more than ${count(limits.hookWaitingMax)} events wait for it in the masters' memory.`;
  return [
    raise("HookStopped", text, { about: name, level: "warn", hint: `skein hook resume ${name}` }),
  ];
}

function checkRestored({ hooks }: State): Alert[] {
  const restored = [...hooks.values()].filter(({ paused }) => paused === restoredReason);
  const names = restored.map(({ name }) => name);
  const [about] = names;
  if (about === undefined) return [];
  const hint = "skein hook resume --restored";
  return [raise("HookStopped", restoredText("Hook", names), { about, level: "warn", hint })];
}

export function whyHookStopped(state: State, hook: Hook, token: string, wall: number) {
  const { name, settings, refused } = hook;
  const gone = checkSubmitter({ state, wall }, settings.by);
  if (gone) return { why: gone.message, hint: `skein token create ${settings.by}` };
  if (openWebhook(token, hook) === undefined) {
    const only = settings.tasks.length > 0 ? ` --for ${settings.tasks.join()}` : "";
    const hint = `skein hook set ${name} --on ${settings.on.join()}${only} --webhook-env NAME`;
    return { why: lostWebhook, hint };
  }
  return refused === null ? null : { why: refused, hint: null };
}
