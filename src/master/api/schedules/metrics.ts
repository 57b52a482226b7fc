// What the metrics say about schedules, and about the tokens that schedules and services need.

import type { GaugeSample, Registry } from "../../health/metrics/registry.ts";
import type { Master } from "../../wiring/parts.ts";
import { endingOwners } from "../../health/alerts/check-owners.ts";
import { stopFinder } from "../../health/alerts/check-schedules.ts";

export function addScheduleMetrics(
  registry: Registry,
  master: Pick<Master, "loop" | "planner" | "clock" | "health">,
): void {
  const { loop, planner, clock } = master;
  registry.gauge(
    {
      name: "skein_schedules",
      help: "Schedules: ok, paused, failing (the last run failed), refused (its runs cannot be submitted), stalled (its runs do not finish), or restored (held back after a restore). A standby learns of a stall from its alert; aggregate with max.",
      labels: ["state"],
    },
    () =>
      loop.peek((state) => {
        const counts = { ok: 0, paused: 0, failing: 0, refused: 0, stalled: 0, restored: 0 };
        const stopOf = stopFinder(state, clock.wall(), master.health.progress);
        for (const schedule of state.schedules.values()) {
          const stop = stopOf(schedule);
          if (stop) counts[stop.kind === "loss" ? "restored" : stop.kind]++;
          else if (schedule.paused !== null) counts.paused++;
          else counts[schedule.failures > 0 ? "failing" : "ok"]++;
        }
        return samplesOf(counts);
      }),
  );
  registry.totals(
    {
      name: "skein_schedule_runs_total",
      help: "Runs that came due while this master was the leader: started, or skipped as late, overlapping or refused.",
      labels: ["outcome"],
    },
    () => samplesOf(planner.totals),
  );
  registry.gauge(
    {
      name: "skein_token_left_seconds",
      help: "Time until a schedule or service owner's last token expires. Owners with a non-expiring token are not listed. Identical on all up-to-date masters; aggregate with max.",
      labels: ["owner"],
    },
    () => {
      const wall = clock.wall();
      return loop
        .peek((state) => endingOwners(state, wall))
        .map(({ name, untilWall }): GaugeSample => [Math.max(0, untilWall - wall) / 1_000, name]);
    },
  );
}

function samplesOf(counts: Readonly<Record<string, number>>): GaugeSample[] {
  return Object.entries(counts).map(([label, count]) => [count, label]);
}
