// The file `joined-master` in the data directory of a machine that has joined as a master (M4). With it,
// `skein join`, `skein up` and `skein master` all start the same master there.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { writeWholeSync } from "../lib/files/whole-file.ts";

export interface JoinedMaster {
  readonly id: string;
  readonly journalId: string;
  /** The hash of the invitation, which identifies a repeat of the same `skein join` command. */
  readonly invitation: string;
  /** The options of `skein join` for the master, and for its workers. */
  readonly flags?: object;
  readonly workerWords?: readonly string[];
  /** The addresses of the masters to copy from. */
  readonly masters: readonly string[];
  /** Set once the first copy is done: the number of payloads that no master could supply. */
  readonly payloadsLacking?: number;
}

export function readJoinedMaster(dataDir: string): JoinedMaster | undefined {
  const file = fileIn(dataDir);
  if (!existsSync(file)) return undefined;
  return JSON.parse(readFileSync(file, "utf8")) as JoinedMaster; // The function below wrote it whole.
}

export function writeJoinedMaster(dataDir: string, joined: JoinedMaster): void {
  writeWholeSync(fileIn(dataDir), `${JSON.stringify(joined)}\n`);
}

function fileIn(dataDir: string): string {
  return join(dataDir, "joined-master");
}
