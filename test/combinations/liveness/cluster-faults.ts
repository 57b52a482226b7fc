// Plays a seed in which the leader loses its journal, or one direction of its network, until a user intervenes.

import { limits } from "../../../src/protocol/limits.ts";
import { peerPath } from "../../../src/protocol/routes.ts";
import { exempt } from "../../exemptions.ts";
import type { Random } from "../../simulator/random.ts";
import type { Partition } from "../virtual-network.ts";
import { pause } from "../virtual-time.ts";
import type { Job } from "./app.ts";
import { outages } from "./database.ts";
import { isHealthy } from "./oracle.ts";
import { briefly } from "./plan.ts";
import type { Layout } from "./site.ts";
import type { Stage } from "./work-faults.ts";

const unreadyMs = 30_000;
/** This outlasts the partition guard, which delays the loss of many workers. */
const partitionMs = 120_000;
/** By then, a leader has forgotten a master that does not connect. */
const forgottenMs = limits.masterForgottenMs + 30_000;

export function drawLayout(random: Random, standbyChance: number): Layout {
  const masters = random.chance(standbyChance) ? 2 : 1;
  return { masters, hosts: random.pick([1, 1, 2, 3]), isPostgres: random.chance(0.6), limits: [] };
}

export async function playOutage(stage: Stage, random: Random): Promise<void> {
  const { site, oracle, report } = stage;
  const outage = random.pick(outages);
  // Only an attempt to commit reveals the other outages.
  const isIdle = (outage === "down" || outage === "silent") && random.chance(0.4);
  if (!isIdle) await enqueueAhead(stage, random);
  await pause(random.between(500, 3_000));
  report.say(`the database: ${outage}`);
  report.situations.push(`unusable journal: ${outage}${isIdle ? ", idle" : ""}`);
  site.database.outage = outage;
  const late = isIdle ? undefined : site.enqueue({ id: "late", task: "mail", act: briefly });
  const readyMax = exempt("standby that can read", outage !== "down" && outage !== "silent")
    ? site.masters.length - 1
    : 0;
  const isUnready = async () => (await site.passing("/readyz")) <= readyMax;
  if (!(await oracle.within(unreadyMs, isUnready)))
    oracle.fail("ready without a journal", `${outage}.`);
  else if (await oracle.within(random.pick([0, 20_000]), async () => !(await isUnready())))
    oracle.fail("ready without a journal", `${outage}, after it was unready.`);
  if (!(await oracle.within(unreadyMs, () => !isHealthy(oracle.verdict))))
    oracle.fail("silent stall", `${outage}.`);
  if ((await site.passing("/livez")) < site.masters.length)
    oracle.fail("false alarm", "A master has failed /livez.");
  report.say("the database recovers");
  site.database.outage = undefined;
  await oracle.expectRecovery();
  await late;
}

export async function playPartition(stage: Stage, random: Random, layout: Layout): Promise<void> {
  const { site, oracle, report } = stage;
  const direction = random.pick(["inbound", "outbound"] as const);
  const partition: Partition = { direction, spares: random.chance(0.4) ? peerPath : undefined };
  const link = partition.spares ? "a connection" : layout.isPostgres ? "the database" : "nothing";
  const kind = layout.masters === 1 ? "no standby" : `${link} joins the masters`;
  await enqueueAhead(stage, random);
  await pause(random.between(500, 3_000));
  report.say(`the leader's ${direction} traffic is lost, and ${kind}`);
  report.situations.push(`partition: ${direction}, ${kind}`);
  const [leader, standby] = site.masters;
  if (leader) leader.server.partition = partition;
  if (standby && link === "nothing") standby.server.partition = { direction, only: peerPath };
  oracle.mayReportStall = true;
  if (standby) {
    if (!(await oracle.within(partitionMs, () => oracle.isFinished)))
      oracle.fail("avoidable stall", "The leader is unreachable, and has not been replaced.");
  } else if (
    !(await oracle.within(partitionMs, () => oracle.isFinished || !isHealthy(oracle.verdict)))
  ) {
    oracle.fail("silent stall", "A partition.");
  }
  await pause(random.pick([0, 0, 40_000]));
  if (standby && link === "nothing") await pause(forgottenMs);
  if (standby && standby.parts.loop.peek(({ term }) => term) > 2)
    oracle.fail("avoidable stall", "The lead has returned to the unreachable master.");
  report.say("the partition heals");
  for (const { server } of site.masters) server.heal();
  await oracle.expectRecovery();
}

/** Some of these run when the fault begins, and the others become due during it. */
async function enqueueAhead({ site }: Stage, random: Random): Promise<void> {
  const concurrency = random.pick([{}, { concurrency: { key: "account", hold: true } }]);
  const jobs: Job[] = [
    { id: "running", task: "order", act: { kind: "work", partsMs: [2_000, 2_000], sign: "step" } },
    { id: "due", task: "order", options: { delay: "5s" }, act: briefly },
  ];
  for (const job of jobs)
    await site.enqueue({ ...job, options: { ...job.options, ...concurrency } });
}
