/** Where Skein's CPU time goes for one job. It is steadier than a rate on a machine that has other work. */
import { mkdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { Closer } from "../../src/lib/closer.ts";
import { descendantsOf } from "../../test/processes/tools.ts";
import { total } from "../application.ts";
import { makeTemporaryDirectory } from "../peers/cleanup.ts";
import { profiled, profileHook } from "../profiled.ts";
import { figure } from "../rows.ts";
import type { Shape } from "./shapes.ts";
import { Side } from "./side.ts";
import { startSkein } from "./skein.ts";
import { withDisk } from "./slow-disk.ts";
import { ticksOf, ticksOfEndedChildren } from "../usage.ts";

export interface CpuOptions {
  readonly seconds: number;
  readonly warmSeconds: number;
  /** The folder for the profiles. */
  readonly profile: string | undefined;
}

/** Returns the lines to print. */
export async function measureCpu(name: string, shape: Shape, options: CpuOptions): Promise<string> {
  const load = withDisk(shape);
  if ("absent" in load) return `${name} is skipped: ${load.absent}`;
  await using open = new Closer();
  const threads = join(makeTemporaryDirectory("threads"), "threads");
  if (options.profile !== undefined) mkdirSync(options.profile, { recursive: true });
  const profile = options.profile && resolve(options.profile, name);
  const env = {
    NODE_OPTIONS: `${process.env["NODE_OPTIONS"] ?? ""} --import ${profileHook}`,
    BENCH_THREADS: threads,
    BENCH_PROFILE: profile ?? "",
  };
  const servers = await startSkein(open, { ...load, env: { ...load.env, ...env } });
  const side = await Side.open(open, { system: "Skein", servers, load, env });
  await side.runFor(options.warmSeconds);
  const [before, run, after] = await profiled(profile, async () => {
    return [
      ticksByPart(side, threads),
      await side.runFor(options.seconds),
      ticksByPart(side, threads),
    ];
  });
  await side.check();
  const lines = [...after].flatMap(([part, ticks]) => {
    const micros = ((ticks - (before.get(part) ?? 0)) * 10_000) / run.jobs;
    return micros > 0 ? `  ${part.padEnd(28)}${micros.toFixed(0).padStart(7)} µs` : [];
  });
  const rate = `${figure(run.jobs / run.seconds)} per second`;
  const head = `${name}: ${rate} (${run.jobs} in ${figure(run.seconds)} s). CPU time per job:`;
  return [head, ...lines, ...(profile ? [`  profiles: ${profile}.*.cpuprofile`] : [])].join("\n");
}

/** The CPU time of each part so far, in hundredths of a second. */
function ticksByPart(side: Side, threadsFile: string): Map<string, number> {
  const [master = 0, worker = 0] = side.servers.pids();
  const ticks = new Map([["master's loop", ticksOf(`${master}/task/${master}`)]]);
  const threads = readFileSync(threadsFile, "utf8").trim().split("\n");
  for (const [id, name] of threads.map((line) => line.split(" "))) {
    const part = `master's ${name}`;
    ticks.set(part, (ticks.get(part) ?? 0) + ticksOf(`${master}/task/${id}`));
  }
  ticks.set("master's other threads (V8)", ticksOf(master) - total([...ticks.values()]));
  ticks.set("worker", ticksOf(worker));
  const family = descendantsOf(worker);
  ticks.set("slots", total(family.slice(1).map(ticksOf)) + total(family.map(ticksOfEndedChildren)));
  ticks.set("all servers", total([...ticks.values()]));
  return ticks.set("client", total(side.programs.map(({ pid }) => ticksOf(pid))));
}
