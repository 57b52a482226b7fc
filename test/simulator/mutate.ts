// Builds a test harness with a mutant's patches and runs seeds until one fails. It uses a worker thread,
// because a mutant may loop forever.

import { build as bundleWith, type Plugin } from "esbuild";
import { readFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { Worker } from "node:worker_threads";
import type { Mutant } from "./mutants.ts";
import { patched, staleText } from "./patch.ts";
import { workedMs } from "./worked.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));

export interface Verdict {
  readonly name: string;
  /** The seed that failed and how; undefined when none did. */
  readonly caught: { readonly seed: number; readonly message: string } | undefined;
  readonly seeds: number;
}

/** Each defines `failureOf`, which runs a seed and returns its first violation. */
const harnesses = {
  simulator: `
    import { runAnySeed } from "./test/simulator/run.ts";
    const failureOf = async (seed) => (await runAnySeed(seed)).failure?.message;`,
  steps: `
    import { checkSeed } from "./test/steps/differential.ts";
    const failureOf = async (seed) => (await checkSeed(seed)).differences[0];`,
};

/** The limits are CPU time, because every seed is slow on a busy machine. */
interface HuntOptions {
  readonly harness?: keyof typeof harnesses;
  /** The limit for all seeds together. */
  readonly limitMs?: number;
  /** A seed that takes this long counts as a hang, which also catches the mutant. */
  readonly hangMs?: number;
}

const pollMs = 500;

/** Runs seeds until one fails. */
export async function huntMutant(
  mutant: Mutant,
  numbers: readonly number[],
  { harness = "simulator", limitMs = Infinity, hangMs = 60_000 }: HuntOptions,
): Promise<Verdict> {
  const code = await bundleHarness(harnesses[harness] + entry, [patching(mutant)]);
  // The code is evaluated, because a data: URL would appear as the file name in every stack frame.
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
      if (workedMs() - began < hangMs) return;
      const message = `no end within ${hangMs} ms`;
      end({ caught: { seed: numbers[last] ?? 0, message }, seeds: last });
    }, pollMs);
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
import { workedMs } from "./test/simulator/worked.ts";
const until = workedMs() + workerData.limitMs;
let caught;
let seeds = 0;
(async () => {
  for (const seed of workerData.numbers) {
    if (caught || workedMs() > until) break;
    const failure = await failureOf(seed);
    if (failure !== undefined) caught = { seed, message: failure.split("\\n")[0] };
    parentPort.postMessage(++seeds);
  }
  parentPort.postMessage({ caught, seeds });
})();
`;

/** Returns CommonJS. The imports of `contents` are relative to the repository's root. */
export async function bundleHarness(contents: string, plugins: Plugin[]): Promise<string> {
  const result = await bundleWith({
    stdin: { contents, resolveDir: root, loader: "ts" },
    bundle: true,
    write: false,
    format: "cjs",
    platform: "node",
    target: "node26",
    absWorkingDir: root,
    logLevel: "silent",
    // These have native parts. Only earlier releases import the first.
    external: ["@photostructure/sqlite", "esbuild"],
    // The calendar loads its package from here.
    define: { "import.meta.url": JSON.stringify(import.meta.url) },
    plugins,
  });
  const [file] = result.outputFiles;
  if (!file) throw new Error("esbuild gave nothing");
  return file.text;
}

export function patching(mutant: Mutant): Plugin {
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
