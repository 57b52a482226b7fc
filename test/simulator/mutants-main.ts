// npm run mutants -- [--record] [PART OF A NAME]…
//
// Runs each mutant's recorded seed. `--record` searches for a seed to replace each stale one, and writes it to the
// mutant's definition.

import { readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { asError } from "../../src/lib/as-error.ts";
import { allMutants, type ListedMutant } from "./mutant-list.ts";
import { checkMutant, findSeed, withSeed } from "./mutant-seeds.ts";
import { workedMs } from "./worked.ts";

const { values, positionals: parts } = parseArgs({
  options: { record: { type: "boolean" } },
  allowPositionals: true,
});
const selected = allMutants.filter(
  ({ name }) => parts.length === 0 || parts.some((part) => name.includes(part)),
);
if (selected.length === 0) throw new Error(`No mutant's name contains "${parts.join('" or "')}".`);

for (const mutant of selected) {
  const began = workedMs();
  const outcome = await (values.record ? record : checkMutant)(mutant).catch((error: unknown) => {
    process.exitCode = 1;
    return `FAILED. ${asError(error).message}`;
  });
  const seconds = ((workedMs() - began) / 1_000).toFixed(1);
  console.log(`${mutant.name} (${mutant.workload}, ${seconds} CPU s): ${outcome}`);
}

async function record(mutant: ListedMutant): Promise<string> {
  const seed = await findSeed(mutant);
  if (seed === mutant.seed) return `kept seed ${seed}`;
  const file = new URL(`../../${mutant.definedIn}`, import.meta.url);
  writeFileSync(file, withSeed(readFileSync(file, "utf8"), mutant, seed));
  return `recorded seed ${seed} in ${mutant.definedIn}`;
}
