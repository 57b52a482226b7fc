// Plays one seed of liveness. Its fault never heals by itself: it is removed only after the oracle has seen the work
// finish, or the cluster report it.

import type { Random } from "../../simulator/random.ts";
import type { Report } from "../report.ts";
import { drawLayout, playOutage, playPartition } from "./cluster-faults.ts";
import { Oracle } from "./oracle.ts";
import { drawPlan, patientWork } from "./plan.ts";
import { Site, type Layout } from "./site.ts";
import { playWork, type Stage } from "./work-faults.ts";

export function playLiveness(
  random: Random,
  report: Report,
  without: readonly string[],
): Promise<void> {
  const percent = random.between(1, 100);
  if (percent <= 10)
    return onSite(drawLayout(random, 0.3), report, (stage) => playOutage(stage, random));
  if (percent <= 20) {
    const layout = drawLayout(random, 0.8);
    return onSite(layout, report, (stage) => playPartition(stage, random, layout));
  }
  const stall = random.pick([
    "hung handler",
    "hung handler",
    "hung handler",
    "hung handler",
    "hung handler",
    "cycle of waits",
    "idle worker",
  ] as const);
  const plan = drawPlan(
    random,
    percent <= 62
      ? stall
      : percent <= 67
        ? "awaits a free job"
        : random.pick([...patientWork, "backlog", "backlog"]),
    !without.includes("stallAfter"),
  );
  const { first, behind: _behind, layout, ...rest } = plan;
  report.say(JSON.stringify({ ...rest, first: first[0] }));
  return onSite(layout, report, (stage) => playWork(stage, plan));
}

async function onSite(
  layout: Layout,
  report: Report,
  play: (stage: Stage) => Promise<void>,
): Promise<void> {
  report.say(JSON.stringify(layout));
  const site = new Site(layout, report);
  await site.start();
  try {
    await play({ site, report, oracle: new Oracle(site, report) });
  } finally {
    await site.stop();
  }
}
