// Runs seeds of the differential test: `npm run sim:steps -- --seeds 1..50000`, or `--seeds 17 --trace`.

import { parseArgs } from "node:util";
import { checkSeed, scenarioOf } from "./differential.ts";
import { Tally } from "./tally.ts";

const options = {
  seeds: { type: "string", default: "1..2000" },
  trace: { type: "boolean" },
} as const;
const { seeds, trace } = parseArgs({ options }).values;
const [first = 1, last = first] = seeds.split("..").map(Number);
const tally = new Tally();
let wrong = 0;
for (let seed = first; seed <= last; seed++) {
  const { differences, subject } = await checkSeed(seed);
  const { program, edits, style } = subject.plan;
  tally.add(subject);
  if (trace) console.log([JSON.stringify({ program, edits }), ...subject.leader.trace].join("\n"));
  if (differences.length === 0) continue;
  wrong++;
  const first3 = [...new Set(differences)].slice(0, 3).join("; ");
  console.log(`seed ${seed} (${scenarioOf(seed)}, ${style}): ${first3}`);
}
console.log(`${last - first + 1} seeds, ${wrong} wrong: ${JSON.stringify(tally.counts)}`);
process.exitCode = wrong > 0 ? 1 : 0;
