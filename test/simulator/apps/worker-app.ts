// The app of one simulated worker: the real `AppSlots`, over files that a deploy replaces.

import { silentLog } from "../../../src/lib/log.ts";
import type { Manifest } from "../../../src/protocol/model/apps.ts";
import type { LoadedApp } from "../../../src/worker/apps/app-loader.ts";
import { AppSlots, type AppSlotsOptions } from "../../../src/worker/apps/app-slots.ts";
import type { SimExecutor } from "../executor.ts";
import type { SimApps } from "../world.ts";

/** Returns undefined for a worker without an app. */
export function appSlotsOf(
  apps: SimApps,
  executor: SimExecutor,
  events: Pick<AppSlotsOptions, "onHealthChange" | "onVersion">,
): AppSlots | undefined {
  const { process, plan } = executor;
  const first = apps.installed.get(plan.id);
  if (!first) return undefined;
  const loaded = (manifest: Manifest) => {
    const areSame = () => apps.installed.get(plan.id) === manifest;
    const files = { writes: 0, areSame, watch: () => undefined };
    // Only a real slot reads the rest.
    return { kind: "loaded", manifest, files } as unknown as LoadedApp;
  };
  const load = () => {
    const app = loaded(apps.installed.get(plan.id) ?? first);
    return new Promise<LoadedApp>((resolve) => {
      process.later(apps.random.float() * 500, "has loaded its app", () => resolve(app));
    });
  };
  return new AppSlots({
    ...events,
    clock: process.clock,
    log: silentLog,
    executor,
    loader: { load },
    first: loaded(first),
    watch: true,
    drainMs: apps.random.pick([300, 3_000]),
    onReload: () => void apps.counts.reloads++,
  });
}
