// The entry point of the bundle that runs seeds. The first two imports must precede all of Skein's modules.

import { inVirtualTime, virtual } from "./virtual-time.ts";
import { closeAllServers } from "./virtual-network.ts";
import { inspect } from "node:util";
import { newJobId } from "../../src/master/api/jobs/submit.ts";
import { Random } from "../simulator/random.ts";
import { playBatching } from "./batching/scenario.ts";
import { playChannel } from "./channel.ts";
import { playLiveness } from "./liveness/scenario.ts";
import { leftOutOf } from "./regression-seeds.ts";
import { Report, type SeedResult } from "./report.ts";
import type { SeedOptions } from "./run.ts";
import { play } from "./scenario.ts";

const runMsMax = 3_000_000;

export function checkSeed(
  seed: number,
  { liveness = false, batching = false, channel = false, without = [] }: SeedOptions,
): Promise<SeedResult> {
  if (batching) return playSeed("batching", seed, playBatching);
  if (channel) return playSeed("channel", seed, playChannel);
  if (liveness)
    return playSeed("liveness", seed, (random, report) => playLiveness(random, report, without));
  const leftOut = [...without, ...leftOutOf(seed)];
  return playSeed("combinations", seed, (random, report) => play(random, report, leftOut));
}

export async function playSeed(
  name: string,
  seed: number,
  scenario: (random: Random, report: Report) => Promise<void>,
): Promise<SeedResult> {
  const random = new Random(`${name} ${seed}`);
  const report = new Report();
  const onError = (error: unknown) => report.fault("internal error", inspect(error));
  process.on("uncaughtException", onError);
  await inVirtualTime(random.fork("runtime"), runMsMax, () => {
    discardJobIds();
    return scenario(random, report);
  }).catch(onError);
  closeAllServers();
  process.off("uncaughtException", onError);
  return report.resultOf(name, seed);
}

/** A master draws its job ids in advance, so the first ones would come from the previous seed. */
function discardJobIds(): void {
  const { draws } = virtual;
  while (virtual.draws === draws) newJobId();
}
