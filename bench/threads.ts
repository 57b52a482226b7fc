/**
 * `threads.ts [--quick]` prints the table of docs/internals/memory.md: what each thread of a master and of a hosted
 * worker takes at rest and at 100 jobs per second, beside the last release. It needs a build.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { previousRelease } from "../test/released/releases.ts";
import { heapsOf } from "./lib/heaps.ts";
import { installPrevious } from "./lib/release.ts";
import { median, total } from "./lib/statistics.ts";
import { mibOf, restMs } from "./lib/usage.ts";
import { openEntry, warmUp } from "./parts/day/day.ts";
import type { Entry } from "./parts/day/round.ts";

/** MiB by the title of a row. */
type Reading = Map<string, number>;

/** V8's spaces, by a part of their names. The first match counts. */
const spaces = [
  ["new_", "young generation"],
  ["code_", "machine code"],
  ["trusted_", "bytecode"],
  ["large_object_", "source text and other large objects"],
  ["old_", "other objects"],
] as const;

const scale = process.argv.includes("--quick") ? 0.05 : 1;
const readingsUnderLoad = 9;

await main();
// A client that is still connected must not keep the process alive.
process.exit();

async function main(): Promise<void> {
  await using open = new AsyncDisposableStack();
  const release = installPrevious(open);
  const entries = [await openEntry(open, "Skein"), await openEntry(open, "Skein", { release })];
  await sleep(2 * restMs * scale);
  const atRest = await Promise.all(entries.map(async (entry) => [await read(entry)]));
  await warmUp(entries, { scale });
  const columns = [...atRest, ...(await Promise.all(entries.map(readUnderLoad)))];
  console.log(`| MiB | at rest | ${previousRelease} | 100 jobs/s | ${previousRelease} |`);
  console.log("| --- | ---: | ---: | ---: | ---: |");
  for (const row of new Set(columns.flat().flatMap((reading) => [...reading.keys()]))) {
    const cells = columns.map((all) => median(all.map((one) => one.get(row) ?? 0)).toFixed(1));
    console.log(`| ${[row, ...cells].join(" | ")} |`);
  }
}

async function readUnderLoad(entry: Entry): Promise<Reading[]> {
  const readings: Reading[] = [];
  await entry.side.arrive(100, async () => {
    await sleep(45_000 * scale);
    while (readings.length < readingsUnderLoad)
      readings.push(await sleep(4_000 * scale).then(() => read(entry)));
  });
  return readings;
}

async function read({ side }: Entry): Promise<Reading> {
  const [master = 0, host = 0] = side.servers.pids();
  return new Map([...(await rowsOf("master", master)), ...(await rowsOf("application", host))]);
}

async function rowsOf(name: string, pid: number): Promise<Reading> {
  const heaps: Reading = new Map();
  for (const [thread, heap] of Object.entries(await heapsOf(pid))) {
    for (const { space_name: space, physical_space_size: bytes } of heap) {
      const content = spaces.find(([part]) => space.includes(part))?.[1];
      if (!content) continue;
      const isDetailed = name === "master" && thread === "main";
      const row = `${name}, ${thread} thread${isDetailed ? `: ${content}` : ""}`;
      heaps.set(row, (heaps.get(row) ?? 0) + bytes / 2 ** 20);
    }
  }
  const own = mibOf(pid, "Anonymous");
  const rest = own - total([...heaps.values()]);
  return heaps.set(`${name}, outside the heaps`, rest).set(`**${name}**`, own);
}
