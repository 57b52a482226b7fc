// Checks whether schedules run when their authors think: the masters' time zone data, and suspicious expressions.

import type { MasterView, ScheduleView } from "../../client/index.ts";
import { plural } from "../../text/format.ts";
import { ok, warn, type CheckResult } from "./check-result.ts";

type Masters = readonly Pick<MasterView, "id" | "tzdata">[];
type Schedules = readonly Pick<ScheduleView, "name" | "timezone" | "warning">[];

export function checkSchedules(masters: Masters, schedules: Schedules, now: number): CheckResult[] {
  // The data of an absent master is unknown.
  const known = masters.filter(({ tzdata }) => tzdata !== undefined);
  const warnings = schedules.flatMap(({ name, warning }) =>
    warning ? [`${name}: ${warning}`] : [],
  );
  const what = `${plural(warnings.length, "schedule")} may run at unintended times`;
  const todo = "Check the next runs with `skein schedule get NAME`, and set the schedule again.";
  return [
    ...(known.length > 0 ? [checkTzdata(known, schedules, now)] : []),
    ...(warnings.length > 0
      ? [warn("schedules", what, warnings.slice(0, 5).join("\n"), todo)]
      : []),
  ];
}

function checkTzdata(masters: Masters, schedules: Schedules, now: number): CheckResult {
  const releases = [...new Set(masters.map(({ tzdata }) => tzdata ?? ""))].toSorted();
  // Every year so far has had a new tzdata release by July.
  const isOld = now > Date.UTC(Number.parseInt(releases[0] ?? "") + 1, 6);
  const each = masters.map(({ id, tzdata }) => `${id} has ${tzdata}`).join(", ");
  const what =
    releases.length > 1
      ? `the masters' tzdata differs: ${each}`
      : `tzdata ${releases[0]}${isOld ? " is old" : ""}`;
  if (releases.length === 1 && !isOld) return ok("time zones", what);
  const zones = new Set(
    schedules.map(({ timezone }) => timezone ?? "UTC").filter((zone) => zone !== "UTC"),
  );
  if (zones.size === 0) return ok("time zones", `${what}, but no schedule has a time zone`);
  const used = [...zones].slice(0, 5).join(", ");
  const why = `Schedules use the time zone data from the leader's Node runtime. If a zone's rules have changed, its runs are an hour off. Zones in use: ${used}.`;
  return warn("time zones", what, why, "Run every master on the same, current release of Node.");
}
