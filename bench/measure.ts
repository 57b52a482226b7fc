/** `measure.ts PART FILE [--quick]` measures one part, and writes its rows to a file. main.ts starts it. */
import { writeFileSync } from "node:fs";
import { parts } from "./list.ts";

const [name, file, quick] = process.argv.slice(2);
const measure = await parts.find((part) => part.name === name)?.load();
if (!measure || !file) throw new Error("Usage: measure.ts PART FILE [--quick]");
const rows = await measure(quick === "--quick");
for (const { what, samples } of rows) {
  for (const [column, rounds] of Object.entries(samples)) {
    if (rounds.length === 0 || !rounds.every(Number.isFinite))
      throw new Error(`${column} lacks a figure for "${what}".`);
  }
}
writeFileSync(file, JSON.stringify(rows));
// A client that is still connected must not keep the process alive.
process.exit();
