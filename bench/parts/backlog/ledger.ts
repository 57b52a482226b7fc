/** The ledger is a file outside Skein. The handler appends a line for each attempt, with the job's id and a checksum of its input. */
import { crc32 } from "node:zlib";
import { figure } from "../../lib/rows.ts";
import { idOf, inputOf, type Input, type Load } from "./jobs.ts";

export function lineOf(id: string, input: Input, outcome: "failed" | "ran"): string {
  return `${id} ${crc32(JSON.stringify(input))} ${outcome}\n`;
}

/** Throws unless the ledger has exactly the lines of the accepted jobs, once each. */
export function audit(ledger: string, load: Load, accepted: Iterable<number>): void {
  const missing = new Set<string>();
  for (const n of accepted) {
    const input = inputOf(load, n);
    if (input.fails) missing.add(lineOf(idOf(n), input, "failed"));
    missing.add(lineOf(idOf(n), input, "ran"));
  }
  const lines = ledger.match(/.*\n/g) ?? [];
  const surplus = lines.filter((line) => !missing.delete(line));
  const faults = Object.entries({ missing: [...missing], "repeated or wrong": surplus })
    .filter(([, found]) => found.length > 0)
    .map(([what, found]) => `${figure(found.length)} ${what}, such as "${found[0]?.trim()}"`);
  if (faults.length > 0) throw new Error(`The ledger has faulty lines: ${faults.join("; ")}.`);
}
