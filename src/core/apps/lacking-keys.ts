// Recognizes the jobs that lack the concurrency key which a definition takes from the input (K18).

import type { ManifestTask } from "../../protocol/model/apps.ts";
import type { JobSettings } from "../state.ts";
import type { App } from "./app.ts";

export function lacksKey(spec: JobSettings, task: ManifestTask | undefined, app: App): boolean {
  const { keysFrom, concurrency } = spec;
  const [wanted, used] = [task?.keysFrom?.key, keysFrom?.key];
  if (!wanted) return false;
  const isOrdered = task?.concurrency?.hold === true;
  const lacksHold = isOrdered && !concurrency?.hold;
  // Unless the key is ordered, a changed prefix does not count, because later jobs keep the former prefix (S18).
  if (used)
    return lacksHold || used.from !== wanted.from || (isOrdered && used.prefix !== wanted.prefix);
  // An explicit key takes precedence. But it can have disabled `hold` on purpose only if the task already declared
  // `keysFrom`.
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
