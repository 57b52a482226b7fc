// Reports the unfinished jobs that lack the concurrency key which their task takes from the input. A job's key is
// fixed when it is created (U3), so a deploy that adds or changes the declaration does not reach them (K18).

import { isLive, type App } from "../../../core/apps/app.ts";
import type { JobSettings, State } from "../../../core/state.ts";
import { undoneName } from "../../../protocol/apps/undos.ts";
import type { ManifestTask } from "../../../protocol/model/apps.ts";
import { plural } from "../../../protocol/text.ts";
import { warn, type Problem } from "./problem.ts";

export function ofKeys({ kinds, definitions }: State): Problem[] {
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

function lacksKey(spec: JobSettings, task: ManifestTask | undefined, app: App): boolean {
  const { keysFrom, concurrency } = spec;
  const [wanted, used] = [task?.keysFrom?.key, keysFrom?.key];
  if (!wanted) return false;
  const lacksHold = task?.concurrency?.hold === true && !concurrency?.hold;
  if (used) return lacksHold || used.from !== wanted.from || used.prefix !== wanted.prefix;
  // An explicit key wins, but only one that was given under a declaration can have turned off `hold` on purpose.
  return concurrency === null || (lacksHold && !keysFrom) || hasFixedKey(spec, app);
}

/**
 * A kind does not include the key itself, so a fixed key is recognized by the other settings of its definition. That can
 * miss one in a child that runs again, or once the cluster has dropped the version that defined it.
 */
function hasFixedKey({ task, keysFrom, concurrency }: JobSettings, { versions }: App): boolean {
  return [...versions.values()].some(({ byName }) => {
    const defined = byName.get(task);
    if (!defined?.concurrency || defined.keysFrom?.key) return false;
    if (Boolean(defined.keysFrom) !== Boolean(keysFrom)) return false;
    const { limit, hold } = defined.concurrency;
    return limit === concurrency?.limit && hold === concurrency.hold;
  });
}
