// The state and the journal entry for saves, which are the checkpoints that a task leaves for its next attempt (R8).

import type { JobNumber, PayloadHash, TaskNumber } from "../../protocol/ids.ts";

/** A step as one attempt has saved it. In a gang, the attempt's number is that of the round. */
export interface SavedStep {
  readonly attempt: number;
  readonly step: number;
}

export interface Save extends SavedStep {
  /** JSON, or a reference line for a stored value (see protocol/lines.ts). */
  readonly value: string;
  readonly payloads: readonly PayloadHash[];
}

/** A job has this only while one of its unfinished tasks has a save. */
export interface JobSaves {
  /** The saves of each task, the oldest first. */
  readonly byTask: Map<TaskNumber, readonly Save[]>;
  /** For a gang: the newest step that all ranks have saved in one round. */
  common: SavedStep | null;
}

export interface StepSaved extends Save {
  readonly kind: "stepSaved";
  readonly v: 1;
  readonly job: JobNumber;
  readonly task: TaskNumber;
  /** Those of the payloads that workers keep. */
  readonly blobs: readonly PayloadHash[];
}

const bytesPerSave = 300;

/** A string may take two bytes for each character. */
export function bytesOfSave({ value, payloads }: Pick<Save, "value" | "payloads">): number {
  return bytesPerSave + 2 * value.length + payloads.length * 80;
}

export function isSameStep(save: SavedStep, other: SavedStep | null): boolean {
  return save.attempt === other?.attempt && save.step === other.step;
}
