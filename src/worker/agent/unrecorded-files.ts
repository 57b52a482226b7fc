// A stored file belongs to no job until its outcome is recorded. A command may have deleted that file's source, so the
// worker keeps its own link until then, and permanently if the job has retired meanwhile (K11).

import type { JobNumber } from "../../protocol/ids.ts";
import type { HeldFiles, SlotOutcome } from "../slots/executor.ts";

export class UnrecordedFiles {
  readonly #byAttempt = new Map<string, HeldFiles>();

  add({ given, task, attempt, files }: SlotOutcome): void {
    if (files) this.#byAttempt.set(`${given.job.number}/${task}/${attempt}`, files);
  }

  /** Takes the first attempt of a recorded block. An attempt with files has its own block. */
  recorded(job: JobNumber, task?: number, attempt?: number, retired?: readonly JobNumber[]): void {
    if (this.#byAttempt.size === 0) return;
    const key = `${job}/${task}/${attempt}`;
    const files = this.#byAttempt.get(key);
    this.#byAttempt.delete(key);
    if (retired?.includes(job)) files?.keep();
    else files?.remove();
  }
}
