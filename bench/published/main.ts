/**
 * `npm run bench -- published [--only PART,…] [--quick]`
 *
 * Measures every published figure, and rewrites the tables of the README and docs/performance.md. Each part is saved
 * when it ends, so a second run measures only what this version lacks on this machine. `--only` measures parts again.
 * `--quick` only shows that it all runs, and writes its results and pages to out/bench instead.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { checkOnly, suiteOptions } from "../suite.ts";
import { commandConditions, requireConditions } from "./conditions.ts";
import { cellOf, withFigures, withSpeed } from "./pages.ts";
import { partsOf } from "./parts.ts";
import { partNames, pendingParts, readResults, resultsFile, separatePart } from "./results.ts";
import type { PartName } from "./results.ts";

const root = new URL("../../", import.meta.url);
const pages = { "README.md": withSpeed, "docs/performance.md": withFigures };

export async function runPublished(args: readonly string[]): Promise<void> {
  const { quick, only } = suiteOptions;
  const { values } = parseArgs({ args: [...args], options: { quick, only } });
  const chosen = values.only?.split(",");
  checkOnly(chosen ?? [], partNames);
  const separate = commandConditions();
  const common = values.only === separatePart ? separate : requireConditions();
  const conditionsOf = (name: PartName) => (name === separatePart ? separate : common);
  const target = values.quick ? new URL("out/bench/", root) : root;
  const file = values.quick ? new URL("results.json", target) : resultsFile;
  mkdirSync(new URL("docs", target), { recursive: true });
  // A quick run of some parts takes the others from the published results.
  const results = { ...(chosen && readResults()), ...readResults(file) };
  const wanted = chosen ?? pendingParts(results, conditionsOf);
  const parts = partsOf(values.quick);
  for (const name of partNames.filter((one) => wanted.includes(one))) {
    console.error(`published: ${name} …`);
    const began = performance.now();
    // The run continues after a failure. A part without lines stays pending, so no page is written.
    const lines = await parts[name]().catch((error: unknown) => {
      console.error(`published: ${name} FAILED`, error);
      return [];
    });
    results[name] = { conditions: conditionsOf(name), date: new Date().toISOString(), lines };
    writeFileSync(file, `${JSON.stringify(results, null, 2)}\n`);
    for (const line of lines) {
      const cells = Object.keys(line.samples).map((one) => `${one} ${cellOf(line, one)}`);
      console.log(`${line.what}: ${cells.join(", ")}`);
    }
    console.error(`published: ${name} took ${Math.round((performance.now() - began) / 1_000)} s`);
  }
  for (const [path, fill] of Object.entries(pages)) {
    writeFileSync(new URL(path, target), fill(readFileSync(new URL(path, root), "utf8"), results));
  }
}
