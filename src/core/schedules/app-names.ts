// Lets several apps declare a schedule of the same name (D18). Names are unique in the cluster, so a schedule whose
// name is taken is stored as `APP@NAME`. Operators see that name, and the app keeps using its own.

import { workerIdPrefix } from "../../protocol/access/app-scope.ts";
import { namePattern } from "../../protocol/ids.ts";
import { appOfOwner } from "../../protocol/model/cluster.ts";
import { appOfJob } from "../apps/scope.ts";
import type { State } from "../state.ts";

/** The name under which the cluster stores, or would store, the schedule that `by` calls `name`. */
export function storedName({ schedules }: State, by: string, name: string): string {
  const app = appOfOwner(by);
  const plain = schedules.get(name)?.settings.spec;
  if (app === undefined || plain?.by === by) return name;
  const qualified = workerIdPrefix(app) + name;
  if (schedules.get(qualified)?.settings.spec.by === by) return qualified;
  // A person's schedule for one of the app's tasks is probably the same one, which must not run twice.
  const isTaken = plain !== undefined && appOfJob(plain) !== app;
  return isTaken && namePattern.test(qualified) ? qualified : name;
}

/** The inverse of `storedName`. */
export function declaredName(state: State, by: string, stored: string): string {
  const app = appOfOwner(by);
  const name = app === undefined ? stored : stored.slice(workerIdPrefix(app).length);
  return storedName(state, by, name) === stored ? name : stored;
}
