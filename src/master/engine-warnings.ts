// What is wrong with the journal's engine although it works: into the log when it begins and when it is over. Status,
// metrics and `skein doctor` read it from the journal itself.

import type { EngineWarning, Journal } from "../journal/journal.ts";
import type { Log } from "../lib/log.ts";

export class EngineWarnings {
  readonly #journal: Pick<Journal, "warnings">;
  readonly #log: Log;
  #told: readonly EngineWarning["kind"][] = [];

  constructor(journal: Pick<Journal, "warnings">, log: Log) {
    this.#journal = journal;
    this.#log = log;
  }

  /** To be called after each look at the journal's usage. */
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
