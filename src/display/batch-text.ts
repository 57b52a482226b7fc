// Describes the option `batch` of a task or a job, for the CLI and the dashboard.

import type { BatchSettings } from "../protocol/model.ts";
import { duration, plural } from "../text/format.ts";

/** Such as "up to 100 inputs within 1 s, by model, across tenants". */
export function batchOptionText(
  batch: BatchSettings & { readonly key?: string | undefined },
): string {
  const { size, waitMs, keyFrom, key, mixTenants } = batch;
  return [
    `up to ${plural(size, "input")} within ${duration(waitMs)}`,
    keyFrom === undefined
      ? []
      : key === undefined
        ? `by ${keyFrom}`
        : `with ${keyFrom} ${JSON.stringify(key)}`,
    mixTenants ? "across tenants" : [],
  ]
    .flat()
    .join(", ");
}
