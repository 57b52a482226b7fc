// The calls that read and change hooks.

import type { HookChangedView, HookSettingsInput } from "../protocol/hooks/hook-routes.ts";
import type { HookView, HookWorkView } from "../protocol/hooks/hook-routes.ts";
import type { AskRoute, RouteBody } from "./ask.ts";
import type { CallOptions } from "./calls.ts";
import type { IdempotencyKeys } from "./keys.ts";

export interface HookClient {
  hooks(options?: CallOptions): Promise<{ readonly items: readonly HookView[] }>;
  hook(name: string, options?: CallOptions): Promise<HookView>;
  setHook(name: string, body: HookSettingsInput, options?: CallOptions): Promise<HookChangedView>;
  /** Pauses or resumes a hook. */
  pauseHook(
    name: string,
    body: RouteBody<"pauseHook">,
    options?: CallOptions,
  ): Promise<HookChangedView>;
  removeHook(
    name: string,
    options?: CallOptions,
  ): Promise<{ readonly name: string; readonly done: boolean }>;
  /** A slot calls this with the pass of a hook's job, before it runs the task. */
  hookWork(options?: CallOptions): Promise<HookWorkView>;
}

export function hookCalls(ask: AskRoute, keys: IdempotencyKeys) {
  return {
    hooks: (options) => ask("hooks", {}, options),
    hook: (hook, options) => ask("hook", { params: { hook } }, options),
    setHook: (hook, json, options) =>
      keys.use(options?.signal, (key) => ask("setHook", { params: { hook }, json, key }, options)),
    pauseHook: (hook, json, options) =>
      keys.use(options?.signal, (key) =>
        ask("pauseHook", { params: { hook }, json, key }, options),
      ),
    removeHook: (hook, options) =>
      keys.use(options?.signal, (key) => ask("removeHook", { params: { hook }, key }, options)),
    hookWork: (options) => ask("hookWork", {}, options),
  } satisfies HookClient;
}
