// The entry point of the bundle that runs seeds. The first two imports must precede all of Skein's modules.

import { inVirtualTime, virtual } from "./virtual-time.ts";
import { closeAllServers } from "./virtual-network.ts";
import { inspect } from "node:util";
import { newJobId } from "../../src/master/api/jobs/submit.ts";
import { Random } from "../simulator/random.ts";
import { Report, type SeedResult } from "./report.ts";
import { play } from "./scenario.ts";

const runMsMax = 1_000_000;

/** No job gets the features in `without`. */
export async function checkSeed(
  seed: number,
  without: readonly string[] = [],
): Promise<SeedResult> {
  const random = new Random(`combinations ${seed}`);
  const report = new Report();
  const onError = (error: unknown) => report.fault("internal error", inspect(error));
  process.on("uncaughtException", onError);
  await inVirtualTime(random.fork("runtime"), runMsMax, () => {
    discardJobIds();
    return play(random, report, without);
  }).catch(onError);
  closeAllServers();
  process.off("uncaughtException", onError);
  return report.resultOf(seed);
}

/** A master draws its job ids in advance, so the first ones would come from the previous seed. */
function discardJobIds(): void {
  const { draws } = virtual;
  while (virtual.draws === draws) newJobId();
}
