// Keeps a tenant from taking a name that another tenant uses (I30). Ids, unique names and the names of schedules are not
// scoped to a tenant, so one customer's work would otherwise silently replace another's.
//
// Work without a tenant conflicts with nobody. It may be shared on purpose, or predate its task's tenants.

import { withInputKeys } from "../jobs/input-keys.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { ScheduleSettings } from "../schedules/schedule.ts";
import type { Job, JobSettings } from "../state.ts";

interface Owned {
  readonly tenant?: string | undefined;
}

export function areOfDifferentTenants(a: Owned, b: Owned): boolean {
  return a.tenant !== undefined && b.tenant !== undefined && a.tenant !== b.tenant;
}

/** `others` are the jobs that the new job would replace, or be skipped for. */
export function checkNamesakes(spec: JobSettings, others: readonly Job[]): Refusal | undefined {
  if (!others.some((other) => areOfDifferentTenants(spec, other.spec))) return undefined;
  return refuseName(`The unique name ${JSON.stringify(spec.unique)} belongs to a job`, sharing);
}

/** `run` is the spec that the runs would have from now on, with the keys from their input. */
export function checkScheduleTenant(
  name: string,
  before: ScheduleSettings,
  run: Owned,
): Refusal | undefined {
  const keyed = withInputKeys(before.spec, [before.input], false);
  if (!keyed.ok || !areOfDifferentTenants(keyed.spec, run)) return undefined;
  const hint = `${sharing} To give the schedule to another tenant, remove it first.`;
  return refuseName(`The name ${JSON.stringify(name)} belongs to a schedule`, hint);
}

const sharing =
  "Include the tenant in the name. If all tenants share the work, pass `tenant: null`.";

function refuseName(start: string, hint: string): Refusal {
  return refuse("conflict", `${start} of another tenant.`, { hint });
}
