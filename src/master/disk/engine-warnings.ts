// Logs each warning of the journal's engine when it appears and when it clears. Status, metrics and `skein
// doctor` read the warnings directly from the journal.

import type { EngineWarning, Journal } from "../../journal/journal.ts";
import type { Log } from "../../lib/log.ts";

export class EngineWarnings {
  readonly #journal: Pick<Journal, "warnings">;
  readonly #log: Log;
  #told: readonly EngineWarning["kind"][] = [];

  constructor(journal: Pick<Journal, "warnings">, log: Log) {
    this.#journal = journal;
    this.#log = log;
  }

  /** Call this after each poll of the journal's usage. */
  tell(): void {
    const warnings = this.#journal.warnings ?? [];
    for (const { kind, text, todo } of warnings) {
      if (!this.#told.includes(kind)) this.#log.warn(text, { kind, todo });
    }
    const kinds = warnings.map(({ kind }) => kind);
    for (const kind of this.#told) {
      if (!kinds.includes(kind)) this.#log.info("a warning about the journal is over", { kind });
    }
    this.#told = kinds;
  }
}
