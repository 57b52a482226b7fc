// The file in which a master keeps its evidence of lost batches until the journal has recorded the loss (X30). The
// rollback of its folder removes all other traces.

import { existsSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { LossEvidence } from "../../../core/alerts/losses.ts";
import { writeWhole } from "../../../lib/files/whole-file.ts";

const fileIn = (dir: string) => join(dir, "lost-batches");

export function readLossEvidence(dir: string): LossEvidence[] {
  if (!existsSync(fileIn(dir))) return [];
  // The cast is safe, because only `addLossEvidence` writes the file, and does so atomically.
  return JSON.parse(readFileSync(fileIn(dir), "utf8")) as LossEvidence[];
}

export function addLossEvidence(dir: string, evidence: LossEvidence): Promise<void> {
  return writeWhole(fileIn(dir), JSON.stringify([...readLossEvidence(dir), evidence]));
}

export function removeLossEvidence(dir: string): Promise<void> {
  return rm(fileIn(dir), { force: true });
}
