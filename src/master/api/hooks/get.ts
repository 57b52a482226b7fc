// GET /v1/hooks and /v1/hooks/:hook, and what the metrics say about hooks.

import { byText } from "../../../core/classes.ts";
import { noSuchHook } from "../../../core/hooks/change.ts";
import type { Hook } from "../../../core/hooks/hook.ts";
import { regularWorkers } from "../../../core/on-worker.ts";
import type { State } from "../../../core/state.ts";
import type { HookView } from "../../../protocol/hooks/hook-routes.ts";
import { readState, toError } from "../../deciding/loop/propose.ts";
import type { GaugeSample, Registry } from "../../health/metrics/registry.ts";
import { whyHookStopped } from "../../health/alerts/check-hooks.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";

export function handleHooks({ master }: ApiContext): Promise<RouteResponse<"hooks">> {
  return readState(master, (state) => ({ items: hookViews(state, master) }));
}

export function handleHook(
  { master }: ApiContext,
  { params }: Pick<Call<"hook">, "params">,
): Promise<HookView> {
  return readState(master, (state) => {
    const hook = state.hooks.get(params.hook);
    if (!hook) throw toError(noSuchHook(params.hook));
    return hookView(state, hook, master);
  });
}

function hookViews(state: State, master: Pick<Master, "token" | "clock">): HookView[] {
  const views = [...state.hooks.values()].map((hook) => hookView(state, hook, master));
  return views.toSorted((a, b) => byText(a.name, b.name));
}

function hookView(state: State, hook: Hook, master: Pick<Master, "token" | "clock">): HookView {
  const { name, paused, jobs, failures, last } = hook;
  const { by, on, tasks, target } = hook.settings;
  const more = Object.values(hook.more).reduce((sum, count) => sum + count, 0);
  const isTask = target.kind === "task";
  return {
    name,
    by,
    on: [...on],
    for: [...tasks],
    task: isTask ? target.task : null,
    signed: !isTask && target.secret !== null,
    paused: paused !== null,
    pausedReason: paused || null,
    stopped:
      whyHookStopped(state, hook, master.token, master.clock.wall()) ??
      (isTask ? null : whyNoCaller(state)),
    waiting: hook.waiting.length + (isTask ? 0 : more),
    lost: isTask ? more : 0,
    jobs,
    failures,
    last: last && { job: last.job, created: new Date(last.wall).toISOString() },
    set: new Date(hook.setWall).toISOString(),
  };
}

/**
 * Tells whoever sets a webhook in a cluster of applications that it needs an ordinary worker. This raises no alert,
 * because the status already reports calls that wait, and a pool may start a worker for them.
 */
function whyNoCaller(state: State): HookView["stopped"] {
  const workers = regularWorkers(state);
  if (workers.some(({ info, number }) => !info.hosted && !state.away.has(number))) return null;
  // An application that is not running has only its token.
  const hasApps =
    workers.some(({ info }) => info.hosted) ||
    [...state.tokens.values()].some(({ role, ended }) => role === "app" && ended === null);
  const why =
    "A worker inside an application does not call webhooks, so the calls wait until you start `skein worker`. Alternatively, let the hook run a task that calls fetch.";
  return hasApps ? { why, hint: "skein worker" } : null;
}

export function addHookMetrics(
  registry: Registry,
  master: Pick<Master, "loop" | "token" | "clock">,
): void {
  const each = (value: (view: HookView) => number) => () =>
    master.loop
      .peek((state) => hookViews(state, master))
      .map((view): GaugeSample => [value(view), view.name]);
  const named = (name: string, help: string) => ({
    name,
    help: `${help} Identical on all up-to-date masters; aggregate with max.`,
    labels: ["hook"],
  });
  registry.totals(
    named("skein_hook_jobs_total", "Jobs created by a hook."),
    each(({ jobs }) => jobs),
  );
  registry.totals(
    named("skein_hook_lost_total", "Occurrences that were dropped because too many were pending."),
    each(({ lost }) => lost),
  );
  registry.gauge(
    named("skein_hook_waiting", "Occurrences that are waiting for a job to be created."),
    each(({ waiting }) => waiting),
  );
  registry.gauge(
    named("skein_hook_failures", "Failed jobs since the hook's last success."),
    each(({ failures }) => failures),
  );
}
