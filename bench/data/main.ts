/**
 * `npm run bench -- data [--quick] [--no-peers] [--only swarm,growth,hosts,result,near,pair,array,memory]`
 *
 * Measures how large values move between real workers. It needs Linux, 20 GB of disk and 8 GB of memory. The
 * rows with TLS need root, and the comparison needs nginx and curl. `--quick` only shows that it all runs.
 */
import { runSuite } from "../suite.ts";
import { growth, modelledGrowth, onHosts, swarm } from "./many-readers.ts";
import { memory, pair } from "./one-reader.ts";
import { nearData, resultRecorded, typedArray } from "./results.ts";
import { mib } from "./workers.ts";

export function runData(args: readonly string[]): Promise<void> {
  return runSuite("data", args, (quick, withPeers) => {
    const sized = (mebibytes: number) => (mebibytes * mib) / (quick ? 8 : 1);
    // The rates keep all workers together below what two cores can check and write.
    return {
      swarm: () => swarm(sized(512), 6e6),
      growth: async () => [
        await growth(sized(64), 1e6, quick ? 16 : 32),
        modelledGrowth(sized(1_024)),
      ],
      hosts: () => onHosts(sized(128), 6e6),
      result: () => resultRecorded(sized(1_024), 100e6),
      near: () => nearData(quick ? 40 : 200),
      pair: () => pair(sized(512), withPeers),
      array: () => typedArray(sized(16), sized(64)),
      memory: () => memory(sized(5 * 1_024)),
    };
  });
}
