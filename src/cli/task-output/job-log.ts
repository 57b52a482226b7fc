// Writes the table of `--joblog`: one line per task, separated by tabs, or by commas if the file's name ends in .csv.

import { appendFileSync, writeFileSync } from "node:fs";
import { asError } from "../../lib/as-error.ts";
import { inputText } from "../../display/input-label.ts";
import { shortId } from "../../text/format.ts";
import { visibleText } from "../../text/visible-text.ts";
import type { Outcome } from "../../sdk/results/outcomes.ts";
import { usageError } from "../text/errors.ts";
import type { TaskRow } from "./task-rows.ts";

// oxfmt-ignore
const header = ["task", "input", "worker", "started", "ended", "seconds", "state", "exit_code", "signal", "reason"];

/** A spreadsheet's default format rounds a longer number. */
const exactCharsMax = 11;
const plainNumber = /^(0|[1-9]\d*)(\.\d*[1-9])?$/;
/** The letters of dates, times and exponents, as in `SEPT2`, `5 pm` and `1e5`. */
const dateWords =
  /(jan|febr?)(uary)?|mar(ch)?|apr(il)?|may|june?|july?|aug(ust)?|(sept?|nov|dec)(ember)?|oct(ober)?|[ap]m|(?<=\d)[et]/gi;
const numeric = /^[\d\s.,:/%()+\-\p{Sc}]+$/u;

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
      asText(inputText(row.inputJson) ?? row.inputLabel ?? ""),
      asText(worker ?? ""),
      started?.toISOString(),
      ended,
      hasRun ? (outcome.runMs / 1_000).toFixed(3) : undefined,
      outcome.state,
      exitCode,
      asText(error?.signal ?? ""),
      error && outcome.reason,
    ];
    this.#lines += `${cells.map((cell) => quoted(String(cell ?? ""))).join(this.#separator)}\n`;
  }

  flush(): void {
    if (this.#lines !== "") appendFileSync(this.#path, this.#lines);
    this.#lines = "";
  }
}

/** Keeps a spreadsheet from running the text as a formula, or from changing it, as `007` to 7 or `1/2` to a date. */
function asText(text: string): string {
  // In many locales, a spreadsheet splits a line at each semicolon, and ignores quotes in the middle of a cell.
  const parts = visibleText(text).split(";");
  return parts.map((part) => (isFormula(part) || isConverted(part) ? `'${part}` : part)).join(";");
}

function isFormula(text: string): boolean {
  return /^[\s"]*[=+\-@]/.test(text.normalize("NFKC"));
}

/** A number such as `12` or `0.5` is converted too, but a spreadsheet shows and saves it unchanged. */
function isConverted(text: string): boolean {
  if (text.length <= exactCharsMax && plainNumber.test(text)) return false;
  const rest = text.replaceAll(dateWords, "");
  return /^(true|false)$/i.test(text.trim()) || (/\d/.test(text) && numeric.test(rest));
}

function quoted(cell: string): string {
  return /[",;]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell;
}
