// Runs seeds of the differential test: `npm run sim:steps -- --seeds 1..50000`, or `--seeds 17 --trace`.

import { parseArgs } from "node:util";
import { checkSeed, scenarioOf } from "./differential.ts";

const options = {
  seeds: { type: "string", default: "1..2000" },
  trace: { type: "boolean" },
} as const;
const { seeds, trace } = parseArgs({ options }).values;
const [first = 1, last = first] = seeds.split("..").map(Number);
const totals = { wrong: 0, attempts: 0, retries: 0, wakes: 0, unrecorded: 0 };
for (let seed = first; seed <= last; seed++) {
  const { differences, subject } = await checkSeed(seed);
  totals.attempts += subject.attempts;
  totals.retries += subject.retries;
  totals.wakes += subject.leader.wakes;
  totals.unrecorded += subject.unrecorded.length;
  if (trace) console.log(subject.leader.trace.join("\n"));
  if (differences.length === 0) continue;
  totals.wrong++;
  console.log(`seed ${seed} (${scenarioOf(seed)}): ${differences.slice(0, 3).join("; ")}`);
}
console.log(`${last - first + 1} seeds: ${JSON.stringify(totals)}`);
process.exitCode = totals.wrong > 0 ? 1 : 0;
