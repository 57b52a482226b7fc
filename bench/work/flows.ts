/** What a child costs, and that jobs without children pay nothing for them. */
import { Closer } from "../../src/lib/closer.ts";
import { ProcessCluster } from "../../test/processes/process-cluster.ts";
import { startBothVersions } from "../first-version.ts";
import { ratioOfRates } from "../pairs.ts";
import type { Row } from "../rows.ts";
import * as tasks from "./flow-tasks.ts";

export async function childTrips(rounds: number, trips: number): Promise<Row> {
  await using cluster = await ProcessCluster.start({ workers: 1 });
  await using skein = await cluster.connect();
  const ofClient = async () => 1_000 / (await tasks.timeRuns(skein, trips));
  const ofParent = async () => 1_000 / (await skein.run(tasks.timesRuns, trips));
  // A parent may get another slot each time, and every process needs to warm up.
  for (let n = 0; n < rounds; n++) for (const warmUp of [ofClient, ofParent]) await warmUp();
  const what = "`ctx.skein.run` of a no-op ÷ a client's `run`, p50";
  return { what, goal: { atMost: 1.3 }, ...(await ratioOfRates(rounds, ofClient, ofParent)) };
}

export async function plainJobs(rounds: number, scale: number): Promise<Row[]> {
  await using open = new Closer();
  const { today, before } = await startBothVersions(open);
  const loads = [
    ["one job of no-ops", "map", 200_000],
    ["small jobs from 64 callers", "manyCallers", 3_000],
  ] as const;
  const rows: Row[] = [];
  for (const [what, step, full] of loads) {
    const rateOf = (desk: typeof today) => () => desk(step, Math.ceil(full * scale));
    for (const desk of [today, before]) await rateOf(desk)();
    const ratio = await ratioOfRates(rounds, rateOf(today), rateOf(before));
    rows.push({ what: `${what} ÷ version 0.1.0`, goal: { atLeast: 0.97 }, ...ratio });
  }
  return rows;
}
