// Writes the table of `--joblog`: one line per task, separated by tabs, or by commas if the file's name ends in .csv.

import { appendFileSync, writeFileSync } from "node:fs";
import { asError } from "../../lib/as-error.ts";
import { inputText } from "../../protocol/data/input-label.ts";
import { shortId } from "../../protocol/text.ts";
import { visibleText } from "../../protocol/visible-text.ts";
import type { Outcome } from "../../sdk/results/outcomes.ts";
import { usageError } from "../text/errors.ts";
import type { TaskRow } from "./task-rows.ts";

// oxfmt-ignore
const header = ["task", "input", "worker", "started", "ended", "seconds", "state", "exit_code", "signal", "reason"];

export class JobLog {
  readonly #path: string;
  readonly #separator: string;
  #lines = "";

  /** Replaces the file immediately, so that a wrong path is noticed before any task runs. */
  constructor(path: string) {
    this.#path = path;
    this.#separator = /\.csv$/i.test(path) ? "," : "\t";
    try {
      writeFileSync(path, `${header.join(this.#separator)}\n`);
    } catch (error) {
      const message = `--joblog: ${path} cannot be written: ${asError(error).message}`;
      throw usageError(message, "Specify a file in a directory that exists and is writable.");
    }
  }

  add(row: TaskRow, outcome: Outcome<unknown>, { isCommand }: { isCommand: boolean }): void {
    const { ended, worker } = row;
    const hasRun = worker !== null;
    const started = hasRun && ended ? new Date(Date.parse(ended) - outcome.runMs) : undefined;
    const error = outcome.state === "succeeded" ? undefined : outcome.error;
    const exitCode = error ? error.exitCode : isCommand ? 0 : undefined;
    const cells = [
      `${shortId(row.job)}/${row.task}`,
      inputText(row.inputJson) ?? row.inputLabel,
      worker,
      started?.toISOString(),
      ended,
      hasRun ? (outcome.runMs / 1_000).toFixed(3) : undefined,
      outcome.state,
      exitCode,
      error?.signal,
      error && outcome.reason,
    ];
    this.#lines += `${cells.map((cell) => textCell(String(cell ?? ""))).join(this.#separator)}\n`;
  }

  flush(): void {
    if (this.#lines !== "") appendFileSync(this.#path, this.#lines);
    this.#lines = "";
  }
}

/**
 * Keeps a spreadsheet from running a cell as a formula. An import may split at commas and semicolons as well as at
 * tabs, and the rest of such a cell could be a formula too.
 */
function textCell(text: string): string {
  const line = visibleText(text);
  const safe = /^\s*[=+\-@]/.test(line.normalize("NFKC")) ? `'${line}` : line;
  return /[",;]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
}
