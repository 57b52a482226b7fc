// Reports the unfinished jobs that lack the concurrency key which their task takes from the input. A job's key is
// fixed when it is created (U3), so a deploy that adds or changes the declaration does not reach them (K18).

import { isLive } from "../../../core/apps/app.ts";
import { lacksKey } from "../../../core/apps/lacking-keys.ts";
import type { State } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { undoneName } from "../../../protocol/apps/undos.ts";
import { plural } from "../../../text/format.ts";
import { warn } from "./raise.ts";

export function checkKeys({ kinds, definitions }: State): Alert[] {
  const found = new Map<string, { readonly version: string; jobs: number }>();
  for (const { spec, phases } of kinds.byKey.values()) {
    const definition = spec.code.kind === "app" && definitions.get(spec.task);
    const jobs = phases.reduce((sum, count) => sum + count, 0);
    if (!definition || jobs === 0 || undoneName(spec.task) !== undefined) continue;
    // During a deploy or a rollback, the jobs also run on the other live versions.
    const { app } = definition;
    const versions = [definition.version, ...[...app.versions.values()].filter(isLive)];
    const version = versions.find(({ byName }) => lacksKey(spec, byName.get(spec.task), app));
    if (!version) continue;
    const known = found.get(spec.task) ?? { version: version.name, jobs: 0 };
    known.jobs += jobs;
    found.set(spec.task, known);
  }
  return [...found].map(([task, { version, jobs }]) =>
    warn(
      `Version ${version} of task ${task} takes its concurrency key from the input, but ${plural(jobs, "unfinished job")} got another key or none from another version. Such jobs can run beside others with the same input field, and out of order. Let them finish, or cancel them and enqueue them again.`,
      `skein job list --filter task:${task}`,
      `/jobs?filter=${encodeURIComponent(`task:${task}`)}`,
    ),
  );
}
