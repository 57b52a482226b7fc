/** What large numbers cost: 10,000 jobs at once in one slot, and a full archive. */
import { cpSync, existsSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Closer } from "../../src/lib/closer.ts";
import { endProcess, until } from "../../test/processes/tools.ts";
import { crowdSize } from "../application.ts";
import { skeinVersion } from "../machine.ts";
import { makeTemporaryDirectory } from "../peers/cleanup.ts";
import { figure, medianOf, type Row } from "../rows.ts";
import { median } from "../statistics.ts";
import { variety } from "./app.ts";
import { durationOf, entrantOf, inTurns, ratesOf, ratioOf } from "./compare.ts";
import type { Entrant, Plan } from "./compare.ts";
import { shapes } from "./shapes.ts";
import { Side } from "./side.ts";
import { startSkein } from "./skein.ts";
import type { SystemName } from "./system.ts";
import { mibOf, quiet } from "../usage.ts";

export async function crowd({ rounds, withPeers, named }: Plan): Promise<Row> {
  const own: number[] = [];
  const peer: number[] = [];
  for (let round = 0; round < rounds; round++) {
    own.push(...(await crowdedMib("Skein", named)));
    if (withPeers) peer.push(...(await crowdedMib("BullMQ")));
  }
  const what = `process memory with ${figure(crowdSize)} concurrently waiting jobs`;
  if (peer.length === 0) return { what, unit: "MiB", ...medianOf(own) };
  const sides = [median(own), median(peer)] as const;
  const note = `Skein's slot ${figure(sides[0])} MiB; BullMQ's worker ${figure(sides[1])} MiB`;
  const goal = { atMost: 1 };
  return { what: `${what} ÷ BullMQ`, ...ratioOf(own, peer), goal, sides, note };
}

/** Returns nothing if the system is not installed. */
async function crowdedMib(system: SystemName, named?: Plan["named"]): Promise<number[]> {
  await using open = new Closer();
  const file = join(makeTemporaryDirectory("crowd"), "pid");
  const crowded = { work: "crowd", atOnce: crowdSize, env: { BENCH_CROWD: file } } as const;
  const side = await entrantOf(system, { ...shapes.stream, ...crowded, named })(open);
  if ("absent" in side) return [];
  const measure = async () => {
    await until(() => existsSync(file));
    await quiet(side.servers.pids());
    const mib = mibOf(Number(readFileSync(file, "utf8")), "Rss");
    rmSync(file);
    return mib;
  };
  const [mib] = await Promise.all([measure(), side.run(crowdSize)]);
  await side.check();
  return [mib];
}

export async function fullArchive(plan: Plan): Promise<Row> {
  const jobs = 10_000_000 * plan.scale ** 2;
  const what = `64 callers, fire-and-forget, with ${figure(jobs)} jobs in the archive ÷ with none`;
  return { what, goal: { atLeast: 0.9 }, ...(await shareOfEmpty(plan, jobs, plan.named)) };
}

export async function variedArchive(plan: Plan, jobs: number): Promise<Row> {
  const many = `${variety.names} names, ${figure(variety.tenants)} tenants`;
  const what = `64 callers enqueuing, with ${many} and ${figure(jobs)} archived jobs ÷ the plain rate`;
  const share = await shareOfEmpty({ ...plan, named: "plain" }, jobs, "varied");
  return { what, goal: { atLeast: 0.8 }, ...share };
}

/** The rate of the stream with a full archive, divided by that of the plan's plain stream with an empty one. */
async function shareOfEmpty(plan: Plan, jobs: number, named: Plan["named"]) {
  const kept = await filledFolder(jobs, named !== undefined);
  const load = { ...shapes.stream, named };
  const full: Entrant = async (open) => {
    const dir = makeTemporaryDirectory("archive");
    cpSync(kept, dir, { recursive: true });
    const servers = await startSkein(open, load, dir);
    // Until the master has built its filter of ids, it looks up each one in the archive.
    if (named) await quiet(servers.pids(), 600_000);
    return Side.open(open, { system: "Skein", servers, load });
  };
  const results = await inTurns(
    [full, entrantOf("Skein", { ...load, named: plan.named })],
    load,
    plan,
  );
  const [own = [], empty = []] = results.map(ratesOf);
  const words = durationOf(results);
  return {
    ...ratioOf(own, empty),
    note: `${figure(median(own))} and ${figure(median(empty))} per second; ${words}`,
  };
}

/**
 * Fills a data directory with real jobs at the highest rate, and keeps it for later runs. Writing the rows
 * directly would save little, because SQLite's inserts take a good part of that time, and it would have to forge
 * a journal that fits them.
 */
async function filledFolder(jobs: number, isNamed: boolean): Promise<string> {
  const name = `../../.cache/bench/archive-${isNamed ? "named-" : ""}${skeinVersion()}-${jobs}`;
  const kept = fileURLToPath(new URL(name, import.meta.url));
  if (existsSync(kept)) return kept;
  await using open = new Closer();
  const named = isNamed ? "varied" : undefined;
  const load = { ...shapes["stream-1024"], withoutKeys: true, named } as const;
  const servers = await startSkein(open, load);
  const side = await Side.open(open, { system: "Skein", servers, load });
  while (side.sent < jobs) {
    await side.run(Math.min(250_000, jobs - side.sent));
    console.error(`${figure(side.sent)} of ${figure(jobs)} jobs, ${figure(side.rate)} per second`);
  }
  const { cluster } = servers;
  await endProcess(cluster.worker("w1"), "SIGTERM");
  await cluster.stopMaster();
  const draft = `${kept}.draft`;
  rmSync(draft, { recursive: true, force: true });
  const filter = (path: string) => path !== join(cluster.dir, "workers");
  cpSync(cluster.dir, draft, { recursive: true, filter });
  renameSync(draft, kept);
  return kept;
}
