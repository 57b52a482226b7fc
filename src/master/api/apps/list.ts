// GET /v1/apps, and what the metrics say about apps.

import type { App, Definition } from "../../../core/apps/app.ts";
import { offers, workersOf } from "../../../core/apps/versions.ts";
import { byText } from "../../../core/classes.ts";
import { permitsInUse, type PermitsInUse } from "../../../core/hosted/permits.ts";
import { frontOf } from "../../../core/wait-queue.ts";
import type { State } from "../../../core/state.ts";
import { iso } from "../../../lib/clock.ts";
import type { AppView } from "../../../protocol/apps/app-routes.ts";
import { sampleKey } from "../../../protocol/compute/slot-samples.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { GaugeSample, Registry } from "../../health/metrics/registry.ts";
import type { Master } from "../../wiring/parts.ts";
import type { Loads } from "../../workers/loads.ts";
import type { ApiContext, RouteResponse } from "../http/handler.ts";
import { sharedUse } from "../tasks/use.ts";
import { ownLabels } from "../tasks/view.ts";
import { undoneName } from "../../../protocol/apps/undos.ts";

export function handleApps({ master }: ApiContext): Promise<RouteResponse<"apps">> {
  return readState(master, (state) => {
    const ready = readyByName(state);
    const apps = [...state.apps.values()].toSorted((a, b) => byText(a.name, b.name));
    const { loads } = master.sessions.conditions;
    return { items: apps.map((app) => withSlots(appView(state, app, ready), state, loads)) };
  });
}

/** Each class of named jobs has one name. */
function readyByName({ classes }: State): Map<string, number> {
  const ready = new Map<string, number>();
  for (const own of classes.values()) {
    const spec = frontOf(own)?.spec;
    if (spec?.code.kind === "app") ready.set(spec.task, (ready.get(spec.task) ?? 0) + own.ready);
  }
  return ready;
}

function appView(state: State, app: App, ready: ReadonlyMap<string, number>): AppView {
  const workers = workersOf(state, app.name);
  const versions = [...app.versions.values()].toReversed().map((one) => ({
    version: one.name,
    workers: workers
      .filter(({ info }) => info.app?.version === one.name)
      .map(({ info }) => info.id),
    tasks: one.exported,
    seen: new Date(one.seenWall).toISOString(),
    left: iso(one.leftWall),
  }));
  const tasks = [...state.definitions]
    .filter(([, one]) => one.app === app)
    // Nobody can enqueue an undo, so it shows only while its jobs wait.
    .filter(([name, one]) => (one.isOffered && !undoneName(name)) || ready.has(name))
    .toSorted(([a], [b]) => byText(a, b))
    .map(([name, definition]) => ({
      ...taskView(definition),
      workers: workers.filter((worker) => offers(state, worker, name)).length,
      ready: ready.get(name) ?? 0,
    }));
  return { name: app.name, current: app.current, versions, tasks };
}

function withSlots(app: AppView, state: State, loads: Loads): AppView {
  const groups = new Map<string, NonNullable<AppView["slots"]>[number]>();
  for (const { name, needs, perSlot } of app.tasks) {
    const spec = { code: { kind: "app", app: app.name }, needs, perSlot } as const;
    const known = groups.get(sampleKey(spec));
    known?.tasks.push(name);
    const use = !known && sharedUse(loads, state, spec);
    if (use) groups.set(sampleKey(spec), { ...use, tasks: [name] });
  }
  return groups.size === 0 ? app : { ...app, slots: [...groups.values()] };
}

function taskView({ task, version, isOffered }: Definition) {
  const { name, queue, priority, needs, timeouts, retry, concurrency, perSlot = 1 } = task;
  const undoRetry = task.undo ? task.undoRetry : undefined;
  return {
    name,
    version: version.name,
    offered: isOffered,
    ...(version.isHosted && { hosted: version.isHosted }),
    queue,
    priority,
    needs: { ...needs, required: ownLabels(needs.required) },
    timeouts,
    retry: { ...retry, finalErrors: [...retry.finalErrors] },
    ...(undoRetry && { undoRetry: { ...undoRetry, finalErrors: [...undoRetry.finalErrors] } }),
    concurrency,
    perSlot,
    ...(task.batch && { batch: task.batch }),
  };
}

export function addAppMetrics(registry: Registry, { loop }: Pick<Master, "loop">): void {
  const same = "Identical on all up-to-date masters; aggregate with max.";
  registry.gauge(
    {
      name: "skein_app_workers",
      help: `Workers running each live or current version of an app. ${same}`,
      labels: ["app", "version"],
    },
    () =>
      loop.peek((state) => [...state.apps.values()].flatMap((app) => workerSamples(state, app))),
  );
  registry.gauge(
    {
      name: "skein_app_places",
      help: `Concurrency of each app's hosted workers, used or free, by queue or task. ${same}`,
      labels: ["app", "of", "name", "state"],
    },
    () =>
      loop.peek((state) => [...state.apps.values()].flatMap((app) => permitSamples(state, app))),
  );
  registry.gauge(
    {
      name: "skein_app_unoffered_tasks",
      help: `Ready tasks of named jobs that no worker offers. ${same}`,
    },
    () =>
      loop.peek((state): GaugeSample[] => {
        const unoffered = [...readyByName(state)].filter(
          ([name]) => state.definitions.get(name)?.version.leftWall !== 0,
        );
        return [[unoffered.reduce((sum, [, ready]) => sum + ready, 0)]];
      }),
  );
}

/** Sums the permits of the app's hosted workers by queue or task. */
function permitSamples(state: State, { name: app }: App): GaugeSample[] {
  const sums = new Map<string, PermitsInUse>();
  for (const one of workersOf(state, app).flatMap((worker) => permitsInUse(state, worker))) {
    const { used = 0, limit = 0 } = sums.get(one.key) ?? {};
    sums.set(one.key, { ...one, used: used + one.used, limit: limit + one.limit });
  }
  return [...sums.values()].flatMap(({ of, name, used, limit }): GaugeSample[] => [
    [used, app, of, name, "used"],
    [Math.max(0, limit - used), app, of, name, "free"],
  ]);
}

function workerSamples(state: State, { name, current }: App): GaugeSample[] {
  const counts = new Map([[current, 0]]);
  for (const { info } of workersOf(state, name)) {
    if (info.app) counts.set(info.app.version, (counts.get(info.app.version) ?? 0) + 1);
  }
  return [...counts].map(([version, count]) => [count, name, version]);
}
