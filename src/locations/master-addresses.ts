// Finds the address files that masters write to their folders in the data directory.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

export interface LeftAddress {
  /** The master's id. */
  readonly id: string;
  readonly url: string;
}

export function mastersDir(dataDir: string): string {
  return join(dataDir, "masters");
}

export function addressFile(dataDir: string, id: string): string {
  return join(mastersDir(dataDir), id, "address");
}

/** Returns the addresses sorted by id, including stale ones that killed masters left behind. */
export function leftAddresses(dataDir: string): LeftAddress[] {
  return foldersIn(mastersDir(dataDir))
    .toSorted()
    .flatMap((id) => {
      const url = textOf(addressFile(dataDir, id)).trim();
      return url === "" ? [] : [{ id, url }];
    });
}

export function foldersIn(dir: string): string[] {
  try {
    return readdirSync(dir);
  } catch {
    return []; // No master has run here.
  }
}

function textOf(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return ""; // This master is not running.
  }
}
