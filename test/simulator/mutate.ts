// Builds the simulator with a mutant's patches and runs seeds until one fails. It uses a worker thread,
// because a mutant may loop forever.

import { build as bundleWith, type Plugin } from "esbuild";
import { readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { Worker } from "node:worker_threads";
import { firstAppSeed, firstReuseSeed, firstUndoSeed } from "./apps/knobs.ts";
import { firstDataSeed, firstPlaceSeed } from "./data/knobs.ts";
import type { Mutant } from "./mutants.ts";
import { firstHostedSeed } from "./hosted/knobs.ts";
import { firstObjectSeed } from "./objects/knobs.ts";
import { patched, staleText } from "./patch.ts";
import { firstServiceSeed } from "./services/knobs.ts";
import { firstSharingSeed } from "./sharing/sharing.ts";
import { firstStreamSeed } from "./stream.ts";
import { firstBuildSeed } from "./work/builds.ts";
import { firstWorkSeed } from "./work/knobs.ts";
import { firstMemorySeed } from "./work/memory.ts";
import { workedMs } from "./worked.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));

export interface Verdict {
  readonly name: string;
  /** The seed that failed and how; undefined when none did. */
  readonly caught: { readonly seed: number; readonly message: string } | undefined;
  readonly seeds: number;
}

const lookMs = 500;

/**
 * Runs seeds until one fails. `limitMs` covers all of them, and a seed that takes half of it counts as a
 * hang, which also catches the mutant. The limit is CPU time, because every seed is slow on a busy machine.
 */
export async function huntMutant(mutant: Mutant, seeds: number, limitMs: number): Promise<Verdict> {
  const code = await bundleMutant(mutant, entry);
  const first =
    [
      firstHostedSeed,
      firstObjectSeed,
      firstUndoSeed,
      firstReuseSeed,
      firstAppSeed,
      firstSharingSeed,
      firstMemorySeed,
      firstBuildSeed,
      firstWorkSeed,
      firstServiceSeed,
      firstPlaceSeed,
      firstDataSeed,
      firstStreamSeed,
    ].find((one) => one <= (mutant.seed ?? 1)) ?? 1;
  // The code is evaluated, because a data: URL would appear as the file name in every stack frame.
  const numbers = Array.from({ length: seeds }, (_, i) => first + i);
  if (mutant.seed !== undefined) numbers.unshift(mutant.seed);
  const worker = new Worker(code, { eval: true, workerData: { numbers, limitMs } });
  return new Promise((resolve, reject) => {
    let last = 0;
    let began = workedMs();
    const end = (verdict: Omit<Verdict, "name">) => {
      clearInterval(timer);
      void worker.terminate();
      resolve({ name: mutant.name, ...verdict });
    };
    const timer = setInterval(() => {
      if (workedMs() - began < limitMs / 2) return;
      const message = `no end within ${limitMs / 2} ms`;
      end({ caught: { seed: numbers[last] ?? 0, message }, seeds: last });
    }, lookMs);
    worker.on("message", (said: number | Omit<Verdict, "name">) => {
      if (typeof said !== "number") return end(said);
      last = said;
      began = workedMs();
    });
    worker.on("error", reject);
  });
}

const entry = `
import { parentPort, workerData } from "node:worker_threads";
import { runAnySeed } from "./test/simulator/run.ts";
import { workedMs } from "./test/simulator/worked.ts";
const until = workedMs() + workerData.limitMs;
let caught;
let seeds = 0;
(async () => {
  for (const seed of workerData.numbers) {
    if (caught || workedMs() > until) break;
    const { failure } = await runAnySeed(seed);
    if (failure) caught = { seed, message: failure.message.split("\\n")[0] };
    parentPort.postMessage(++seeds);
  }
  parentPort.postMessage({ caught, seeds });
})();
`;

/** Returns CommonJS. The imports of `contents` are relative to the repository's root. */
export async function bundleMutant(mutant: Mutant, contents: string): Promise<string> {
  const result = await bundleWith({
    stdin: { contents, resolveDir: root, loader: "ts" },
    bundle: true,
    write: false,
    format: "cjs",
    platform: "node",
    target: "node20",
    absWorkingDir: root,
    logLevel: "silent",
    // The calendar loads its package from here.
    define: { "import.meta.url": JSON.stringify(import.meta.url) },
    plugins: [patching(mutant)],
  });
  const [file] = result.outputFiles;
  if (!file) throw new Error("esbuild gave nothing");
  return file.text;
}

function patching(mutant: Mutant): Plugin {
  return {
    name: "mutant",
    setup(build) {
      const left = new Set(mutant.patches.map(({ file }) => file));
      build.onLoad({ filter: /[/\\]src[/\\].*\.ts$/ }, async ({ path }) => {
        const file = [...left].find((one) => path.replaceAll("\\", "/").endsWith(one));
        if (file === undefined) return undefined;
        left.delete(file);
        return { contents: patched(mutant, file, await readFile(path, "utf8")), loader: "ts" };
      });
      build.onEnd(() => {
        const [file] = left;
        return file === undefined ? undefined : { errors: [{ text: staleText(mutant, file, 0) }] };
      });
    },
  };
}
