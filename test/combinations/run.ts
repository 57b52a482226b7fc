// Runs seeds in a thread, because they replace its timers and its network. The thread runs a bundle, in which a
// dynamic import takes no real time.

import type { Plugin } from "esbuild";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { Worker } from "node:worker_threads";
import type { Mutant } from "../simulator/mutants.ts";
import { bundleHarness, patching } from "../simulator/mutate.ts";
import { importingFrom } from "./other-build.ts";
import type { SeedResult } from "./report.ts";

/** A thread never reuses a virtual port, so it cannot run any number of seeds. */
const seedsPerThread = 2_000;

const entryOf = (seedFile: string) => `
import { checkSeed } from ${JSON.stringify(fileURLToPath(new URL(seedFile, import.meta.url)))};
import { parentPort, workerData } from "node:worker_threads";
parentPort.on("message", async (seed) => parentPort.postMessage(await checkSeed(seed, workerData)));
`;

/** A collection would end in real time, and it could find nothing, because virtual-time.ts makes weak references strong. */
const withoutCollections: Plugin = {
  name: "no collections",
  setup(bundler) {
    const contents = "export const collectHostGarbage = (done) => done();";
    bundler.onLoad({ filter: /host-garbage\.[jt]s$/ }, () => ({ contents }));
  },
};

export interface SeedOptions {
  /** Plays the scenario with faults that never heal, in place of the shop's. */
  readonly liveness?: boolean | undefined;
  /** Plays the scenario of a batch task. */
  readonly batching?: boolean | undefined;
  /** Plays the scenario of a channel whose links break. */
  readonly channel?: boolean | undefined;
  /** The features and operations to leave out, because another build lacks them. */
  readonly without?: readonly string[] | undefined;
}

export interface RunOptions extends SeedOptions {
  /** The folder of another build of Skein, to test in place of this source. */
  readonly build?: string | undefined;
  /** Compares `runTask` with the cluster, in place of the shop's scenario. */
  readonly parity?: boolean | undefined;
  /** A bug to plant in the source. The run then ends with the first seed that fails. */
  readonly mutant?: Mutant;
  readonly onResult?: (result: SeedResult) => void;
}

export async function runSeeds(
  seeds: readonly number[],
  { build, parity, mutant, onResult, ...seedOptions }: RunOptions = {},
): Promise<SeedResult[]> {
  const code = await bundleHarness(entryOf(parity ? "./parity/seed.ts" : "./seed.ts"), [
    withoutCollections,
    ...(mutant ? [patching(mutant)] : []),
    ...(build === undefined ? [] : [importingFrom(build)]),
  ]);
  const results: SeedResult[] = [];
  while (results.length < seeds.length) {
    const thread = new Worker(code, {
      eval: true,
      workerData: { channel: mutant?.isOfChannel, ...seedOptions },
      execArgv: [],
      env: {},
      resourceLimits: { maxYoungGenerationSizeMb: 192 },
    });
    try {
      for (const seed of seeds.slice(results.length, results.length + seedsPerThread)) {
        thread.postMessage(seed);
        const [result] = await once(thread, "message");
        results.push(result);
        onResult?.(result);
        if (mutant && result.faults.length > 0) return results;
      }
    } finally {
      await thread.terminate();
    }
  }
  return results;
}

export function seedsFrom(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => first + i);
}

/** Describes each seed that has failed, with the command that repeats it. */
export function failuresIn(results: readonly SeedResult[]): string[] {
  return results.flatMap(({ seed, scenario, faults: [first] }) => {
    return first
      ? `npm run sim:${scenario} -- --seeds ${seed} --trace  # ${first.kind}: ${first.text}`
      : [];
  });
}
