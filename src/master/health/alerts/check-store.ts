// Finds the alerts of the store: a location that fails (O9), and a bucket that another cluster uses too (O7).

import { iso } from "../../../lib/clock.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import type { StoreFacts } from "../../storage/store/store.ts";
import { raise } from "./raise.ts";

const does = { away: "is not responding", refused: "is rejecting requests", full: "is full" };

export function checkStore({ locations, sharedUntil }: StoreFacts): Alert[] {
  const alerts: Alert[] = [];
  const failures = locations.flatMap(({ place, failure }) => {
    if (!failure) return [];
    const why = failure.message.endsWith(".") ? failure.message : `${failure.message}.`;
    return `The ${place} ${does[failure.kind]}, so large values cannot be stored yet. ${why} ${failure.todo}`;
  });
  if (failures.length > 0) alerts.push(raise("StoreFailing", failures.join(" "), {}));
  if (sharedUntil !== undefined) {
    const text =
      `A copy of this cluster's journal has used the same bucket, so nothing in it will be deleted before ${iso(sharedUntil)}. ` +
      "Stop the copy. This is expected after a database restore.";
    alerts.push(raise("BucketShared", text, {}));
  }
  return alerts;
}
