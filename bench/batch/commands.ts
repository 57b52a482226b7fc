/** Runs /bin/echo once per input, on all cores. The time is that of the entire shell line, as a user would type it. */
import { fileURLToPath } from "node:url";
import { Closer } from "../../src/lib/closer.ts";
import { cores, startWorld, type World } from "../compute/world.ts";
import { lastRelease } from "../machine.ts";
import { installForBench } from "../release.ts";
import type { Row } from "../rows.ts";
import { contest, type Contestant, findPeer, type Plan } from "./contest.ts";

const spawnLoop = fileURLToPath(new URL("./spawn-loop.mjs", import.meta.url));
const lines = {
  skein: (count: number) => `skein map --input 1..${count} -- /bin/echo {}`,
  parallel: (count: number) =>
    `seq ${count} | PARALLEL_HOME=$PWD parallel -j${cores} /bin/echo {} | sort -n`,
  xargs: (count: number) => `seq ${count} | xargs -P ${cores} -n 1 /bin/echo | sort -n`,
  spawn: (count: number) => `'${process.execPath}' '${spawnLoop}' ${count} ${cores}`,
};

export async function shortCommands(plan: Plan, { withRelease = true } = {}): Promise<Row[]> {
  await using open = new Closer();
  const world = open.use(await startWorld());
  const peers = plan.withPeers ? peersIn(world) : [];
  if (plan.withPeers && withRelease) peers.push(await openRelease(open));
  return await contest("short commands", plan, rateOf(world, lines.skein), peers);
}

function peersIn(world: World): Contestant[] {
  const parallel = findPeer("GNU parallel");
  const goal = { atLeast: 1.2, target: 2 };
  return [
    ...(parallel
      ? [{ name: "GNU parallel", version: parallel, rate: rateOf(world, lines.parallel), goal }]
      : []),
    { name: "xargs", rate: rateOf(world, lines.xargs) },
    { name: "a spawn loop", rate: rateOf(world, lines.spawn), goal: { atLeast: 0.7 } },
  ];
}

async function openRelease(open: Closer): Promise<Contestant> {
  const installed = installForBench();
  open.defer(() => installed[Symbol.dispose]());
  const released = open.use(await startWorld(installed.cli));
  return { name: lastRelease, rate: rateOf(released, lines.skein) };
}

function rateOf({ type }: World, lineOf: (count: number) => string): Contestant["rate"] {
  return async (count) => {
    const { stdout, stderr, seconds } = await type(lineOf(count));
    const expected = Array.from({ length: count }, (_, i) => `${i + 1}\n`).join("");
    if (stdout === expected) return count / seconds;
    throw new Error(`"${lineOf(count)}" did not print each input once. ${stderr}`);
  };
}
