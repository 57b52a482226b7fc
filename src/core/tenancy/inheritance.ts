// Gives the jobs and schedules that a task creates the tenant of that task, unless they have their own (I30).

import type { JobSpec } from "../../protocol/model.ts";
import type { Parent } from "../flows/flow.ts";
import type { ScheduleSettings } from "../schedules/schedule.ts";
import type { Job, JobSettings } from "../state.ts";

/** The task that creates a job or a schedule. Its job may have left the state, or belong to another cluster. */
export interface Sender {
  /** The id of its job. */
  readonly job: string;
  /** Undefined if it has none, or if the call has opted out. */
  readonly tenant: string | undefined;
  /** For a row of the outbox, which may outlast its sender in the state: that job, as the leader has found it. */
  readonly found?: JobOutline | undefined;
}

/** What an erasure needs to know about a job. The archive has it too. */
export interface JobOutline {
  readonly number: number;
  readonly spec: JobSettings;
}

/** For a detached job. A command could not opt out, so its jobs inherit nothing. */
export function senderOf({ id, spec }: Job, { inheritsTenant }: Parent): Sender {
  const inherits = inheritsTenant !== false && spec.code.kind !== "command";
  return { job: id, tenant: inherits ? spec.tenant : undefined };
}

/** Returns the tenant that a job inherits, if any. A retry has the tenant of its original, or none. */
export function inheritedTenant(spec: JobSpec, sender: Sender | undefined): string | undefined {
  if (sender?.tenant === undefined || spec.retryOf !== null) return undefined;
  return spec.tenant === undefined && !spec.keysFrom?.tenant ? sender.tenant : undefined;
}

/** A schedule that exists without a tenant stays so, because the tasks of any tenant may be setting it. */
export function settingsWithTenant(
  settings: ScheduleSettings,
  before: ScheduleSettings | undefined,
  sender: Sender | undefined,
): ScheduleSettings {
  const tenant = inheritedTenant(settings.spec, sender);
  if (tenant === undefined || (before && before.spec.tenant === undefined)) return settings;
  const { spec, given, fingerprint } = settings;
  return {
    ...settings,
    spec: { ...spec, tenant },
    ...(given && { given: { ...given, tenant } }),
    fingerprint: `${fingerprint} ${tenant}`,
  };
}
