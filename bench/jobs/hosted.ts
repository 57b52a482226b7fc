/**
 * `npm run bench -- hosted [--only rate-10,rate-200,backlog-10,backlog-200,cost] [--quick] [--no-peers]`
 *
 * A worker inside the application's process, beside a BullMQ worker with the same concurrency. Both sync every
 * commit to disk. `--quick` only shows that it all runs.
 */
import { Closer } from "../../src/lib/closer.ts";
import { figure, medianOf, type Row } from "../rows.ts";
import { median } from "../statistics.ts";
import { runSuite } from "../suite.ts";
import { compare, entrantOf, type Plan } from "./compare.ts";
import type { Shape } from "./shapes.ts";
import type { SystemName } from "./system.ts";

const firstJobs = 1_000;
const backlogJobs = 15_000;

export function runHosted(args: readonly string[]): Promise<void> {
  return runSuite("hosted", args, (quick, withPeers) => {
    const sizes = quick
      ? { rounds: 1, seconds: 0.2, warmSeconds: 0.1 }
      : { rounds: 5, seconds: 4, warmSeconds: 3 };
    const plan: Plan = { ...sizes, scale: 1, withPeers, withGraphile: false, named: "plain" };
    // Filling the queue takes longer than emptying it.
    const backlogPlan = { ...plan, warmSeconds: sizes.warmSeconds / 3, scale: quick ? 0.02 : 1 };
    return {
      "rate-10": () => compare(shapeOf(10), plan),
      "rate-200": () => compare(shapeOf(200), plan),
      "backlog-10": () => compare(backlogOf(10), backlogPlan),
      "backlog-200": () => compare(backlogOf(200), backlogPlan),
      cost: () => measureCost(plan),
    };
  });
}

export function shapeOf(atOnce: number): Shape {
  const what = `64 callers, fire-and-forget, concurrency ${atOnce}`;
  const goal = { atLeast: 1 };
  return { what, work: "plain", callers: 64, atOnce, named: "plain", isHosted: true, goal };
}

export function backlogOf(atOnce: number): Shape {
  const what = `a backlog of ${figure(backlogJobs)} jobs, concurrency ${atOnce}`;
  return { ...shapeOf(atOnce), what, isBacklog: true, jobs: backlogJobs };
}

async function measureCost(plan: Plan): Promise<Row[]> {
  const own: Cost[] = [];
  const peer: Cost[] = [];
  for (let round = 0; round < plan.rounds; round++) {
    own.push(...(await costsOf("Skein", plan)));
    if (plan.withPeers) peer.push(...(await costsOf("BullMQ", plan)));
  }
  const row = (field: keyof Cost, what: string, unit: string, atMost?: number): Row => {
    const measured = medianOf(own.map((cost) => cost[field]));
    const other = `; BullMQ ${figure(median(peer.map((cost) => cost[field])))} ${unit}`;
    const note = `${measured.note}${peer.length > 0 ? other : ""}`;
    return { what, unit, ...measured, note, ...(atMost && { goal: { atMost } }) };
  };
  return [
    row("startMs", "from the import until registered", "ms", 500),
    row("idleMib", "memory added to the host, once registered", "MiB", 40),
    row("usedMib", `memory added to the host, after ${figure(firstJobs)} jobs`, "MiB", 40),
    row("busyMib", "memory added to the host, at the full rate", "MiB"),
  ];
}

type Cost = Readonly<Record<"startMs" | "idleMib" | "usedMib" | "busyMib", number>>;

/** Starts new servers and a new host. Returns nothing if the system is not installed. */
async function costsOf(system: SystemName, { seconds }: Plan): Promise<Cost[]> {
  await using open = new Closer();
  const side = await entrantOf(system, shapeOf(10))(open);
  if ("absent" in side || !side.servers.host) return [];
  const { host } = side.servers;
  const idleMib = host.addedMib();
  await side.run(firstJobs);
  const usedMib = host.addedMib();
  await side.runFor(seconds);
  return [{ startMs: host.startMs, idleMib, usedMib, busyMib: host.addedMib() }];
}
