// The file in which a master keeps its evidence of lost batches until the journal has recorded the loss (X30). The
// rollback of its folder removes all other traces.

import { existsSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { LostCommitsEvidence } from "../../../core/alerts/lost-commits.ts";
import { writeWhole } from "../../../lib/files/whole-file.ts";

const fileIn = (dir: string) => join(dir, "lost-batches");

export function readLostCommitsEvidence(dir: string): LostCommitsEvidence[] {
  if (!existsSync(fileIn(dir))) return [];
  // The cast is safe, because only `addLostCommitsEvidence` writes the file, and does so atomically.
  return JSON.parse(readFileSync(fileIn(dir), "utf8")) as LostCommitsEvidence[];
}

export function addLostCommitsEvidence(dir: string, evidence: LostCommitsEvidence): Promise<void> {
  return writeWhole(fileIn(dir), JSON.stringify([...readLostCommitsEvidence(dir), evidence]));
}

export function removeLostCommitsEvidence(dir: string): Promise<void> {
  return rm(fileIn(dir), { force: true });
}
