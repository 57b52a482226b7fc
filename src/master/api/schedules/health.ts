// What `skein status` and the metrics say about schedules.

import type { State } from "../../../core/state.ts";
import type { Schedule } from "../../../core/work/schedule.ts";
import type { GaugeSample, Registry } from "../../metrics/registry.ts";
import type { Master } from "../../parts.ts";

const shownMax = 3;

/** A run that fails is a job like any other. A run that is refused leaves no job that anybody would notice. */
export function scheduleProblems({ schedules }: State) {
  const refused = [...schedules.values()].filter((one) => healthOf(one) === "refused");
  return refused.slice(0, shownMax).map(({ name, skipped }) => ({
    level: "warn" as const,
    text: `Schedule ${name} could not make its last run. ${skipped?.why}`,
    hint: `skein schedule get ${name}`,
    link: "/schedules",
  }));
}

function healthOf({ paused, skipped, failures }: Schedule) {
  if (paused !== null) return "paused";
  if (skipped?.kind === "refused") return "refused";
  return failures > 0 ? "failing" : "ok";
}

export function addScheduleMetrics(
  registry: Registry,
  { loop, planner }: Pick<Master, "loop" | "planner">,
): void {
  registry.gauge(
    {
      name: "skein_schedules",
      help: "Schedules: ok, paused, failing (the last run failed), or refused (the last run could not be submitted). The same on every master that keeps up: use the maximum.",
      labels: ["state"],
    },
    () => {
      const counts = { ok: 0, paused: 0, failing: 0, refused: 0 };
      for (const one of loop.peek(({ schedules }) => schedules.values())) counts[healthOf(one)]++;
      return samplesOf(counts);
    },
  );
  registry.totals(
    {
      name: "skein_schedule_runs_total",
      help: "The times that came due while this master led: started, or skipped as late, for overlap, or because the run was refused.",
      labels: ["outcome"],
    },
    () => samplesOf(planner.totals),
  );
}

function samplesOf(counts: Readonly<Record<string, number>>): GaugeSample[] {
  return Object.entries(counts).map(([label, count]) => [count, label]);
}
