// Reads the outcome with which a slot ends a suspended attempt.

import type { Suspension } from "../model/steps.ts";

declare const TextDecoder: new () => { decode(bytes: Uint8Array): string };

/**
 * A task can write to its slot's pipe, so the value may be malformed. It then counts as having seen no record, so the
 * task runs again immediately.
 */
export function suspensionIn(value: Uint8Array): Suspension {
  try {
    // Both fields are checked below.
    const { seen, isProvisional } = JSON.parse(new TextDecoder().decode(value)) as Suspension;
    if (Number.isSafeInteger(seen) && seen >= 0)
      return isProvisional === true ? { seen, isProvisional } : { seen };
  } catch {
    // It is treated like a missing number.
  }
  return { seen: 0 };
}

export interface Progress {
  readonly percent: number;
  readonly message?: string;
}

/** The last progress that the attempt has reported. */
export function progressIn(value: Uint8Array): Progress | undefined {
  try {
    // Both fields are checked below.
    const { progress } = JSON.parse(new TextDecoder().decode(value)) as { progress?: Progress };
    if (!progress || !Number.isFinite(progress.percent)) return undefined;
    const { percent, message } = progress;
    return typeof message === "string" ? { percent, message } : { percent };
  } catch {
    // An outcome that cannot be read has none.
    return undefined;
  }
}
