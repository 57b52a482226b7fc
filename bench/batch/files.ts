/** Copies tiny files with the README's form of `skein map`, first with new contents and then from the cache. */
import { randomUUID } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { descendantsOf } from "../../test/processes/tools.ts";
import { total } from "../application.ts";
import { cores, startWorld, type World } from "../compute/world.ts";
import { medianOf, type Row } from "../rows.ts";
import { ticksOf, ticksOfEndedChildren } from "../usage.ts";
import { contest, type Contestant, findPeer, type Plan } from "./contest.ts";

const lines = {
  skein: "skein map --input 'in/*.txt' --out out --cache -- cp {} {out}/{/}",
  parallel: `ls in | PARALLEL_HOME=$PWD parallel -j${cores} cp in/{} out/{}`,
  xargs: `ls in | xargs -P ${cores} -I {} cp in/{} out/{}`,
};

export async function tinyFiles(plan: Plan): Promise<Row[]> {
  await using world = await startWorld();
  const parallel = plan.withPeers ? findPeer("GNU parallel") : undefined;
  const rows: Row[] = [];
  for (const isCached of [false, true]) {
    const what = `tiny files, ${isCached ? "cached rerun" : "first run"}`;
    const goal = { atLeast: isCached ? 3 : 1 };
    const peer = (line: string) => async (count: number) => (await copy(world, line, count)).rate;
    const peers: Contestant[] = [
      ...(parallel
        ? [{ name: "GNU parallel", version: parallel, rate: peer(lines.parallel), goal }]
        : []),
      ...(plan.withPeers ? [{ name: "xargs", rate: peer(lines.xargs) }] : []),
    ];
    const runs: Copied[] = [];
    const skein = async (count: number) => {
      const run = await copy(world, lines.skein, count, isCached);
      if (count === plan.count) runs.push(run);
      return run.rate;
    };
    rows.push(...(await contest(what, plan, skein, peers)), ...cpuRows(what, runs));
  }
  return rows;
}

/** Shows whether the cost per file grows with their number. */
export async function tenTimesTheFiles({ count }: Plan): Promise<Row[]> {
  await using world = await startWorld();
  const runTwice = async (files: number) => ({
    "first run": await copy(world, lines.skein, files),
    "cached rerun": await copyAgain(world, lines.skein, files),
  });
  const [few, many] = [await runTwice(count), await runTwice(10 * count)];
  return (["first run", "cached rerun"] as const).map((run) => {
    const value = (10 * few[run].rate) / many[run].rate;
    const title = `tiny files, ${run}, ${(10 * count).toLocaleString("en-US")} in one round`;
    const measured = { what: title, unit: "/s", samples: { Skein: [many[run].rate] } };
    const what = `time for ten times the files, ${run}`;
    return { what, unit: "×", value, samples: [value], goal: { atMost: 11 }, measured };
  });
}

interface Copied {
  readonly rate: number;
  /** Milliseconds per file, by process. */
  readonly cpu: Readonly<Record<string, number>>;
}

/** With `isRerun`, it measures a second run, which must save all files again. */
async function copy(world: World, line: string, count: number, isRerun = false): Promise<Copied> {
  const from = join(world.dir, "in");
  makeEmpty(from);
  for (let n = 0; n < count; n++) writeFileSync(join(from, `${n}.txt`), `${randomUUID()}\n`);
  if (isRerun) await world.type(line);
  return await copyAgain(world, line, count);
}

async function copyAgain(world: World, line: string, count: number): Promise<Copied> {
  const [from, to] = [join(world.dir, "in"), join(world.dir, "out")];
  makeEmpty(to);
  const before = ticksByProcess(world);
  const { seconds } = await world.type(line);
  const cpu = Object.entries(ticksByProcess(world)).map(
    ([name, ticks]) => [name, (10 * (ticks - (before[name] ?? 0))) / count] as const,
  );
  for (const name of readdirSync(from)) {
    if (!readFileSync(join(from, name)).equals(readFileSync(join(to, name))))
      throw new Error(`"${line}" did not copy ${name} correctly.`);
  }
  return { rate: count / seconds, cpu: Object.fromEntries(cpu) };
}

function makeEmpty(folder: string): void {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
}

/** A slot that has exited counts as a slot, together with its commands. */
function ticksByProcess({ cluster }: World): Record<string, number> {
  const worker = cluster.worker("w1").pid ?? 0;
  const slots = descendantsOf(worker).slice(1);
  return {
    master: ticksOf(cluster.master.pid ?? 0),
    worker: ticksOf(worker),
    slots: total(slots.map(ticksOf)) + ticksOfEndedChildren(worker),
    commands: total(slots.map(ticksOfEndedChildren)),
    CLI: ticksOfEndedChildren(process.pid),
  };
}

function cpuRows(what: string, runs: readonly Copied[]): Row[] {
  return Object.keys(runs[0]?.cpu ?? {}).map((name) => ({
    what: `${what}: CPU per file in the ${name}`,
    unit: "ms",
    ...medianOf(runs.map(({ cpu }) => cpu[name] ?? 0)),
  }));
}
