// The file `peers` in a master's folder, which lists the last known addresses of the other masters. A master that was
// down while the journal was trimmed must copy a snapshot before it has a state that could list them. With a journal in
// SQLite, the file lists the masters that were abandoned when the journal was moved back from etcd (M3).

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { systemClock } from "../../../lib/clock.ts";
import { onEveryTick } from "../../../lib/deadline.ts";
import { writeWholeSync } from "../../../lib/files/whole-file.ts";
import type { Log } from "../../../lib/log.ts";

const pollMs = 500;

export function knownMasters(dir: string): readonly string[] {
  try {
    const lines = readFileSync(join(dir, "peers"), "utf8").split("\n");
    return lines.filter((line) => URL.canParse(line));
  } catch {
    return []; // This master has never known one on another machine.
  }
}

export function writeKnownMasters(dir: string, addresses: readonly string[]): void {
  writeWholeSync(join(dir, "peers"), addresses.map((address) => `${address}\n`).join(""));
}

/**
 * Keeps the file current, and returns a function that stops doing so. The last addresses are kept while their masters are
 * absent.
 */
export function keepKnownMasters(
  dir: string,
  addresses: () => readonly string[],
  log: Log,
): () => void {
  let written = knownMasters(dir).join("\n");
  return onEveryTick(systemClock, pollMs, () => {
    const text = addresses().join("\n");
    if (text === "" || text === written) return;
    written = text;
    try {
      writeKnownMasters(dir, addresses());
    } catch (error) {
      log.warn("failed to save the other masters' addresses", { error });
    }
  });
}
