// Prints the problems of a hosted worker that has no listener for them, at a bounded rate.

import { Console } from "node:console";
import { plural } from "../../text/format.ts";
import { visibleMessage } from "../../text/visible-text.ts";
import { withoutIds } from "../parked-notices.ts";
import { processMask } from "../secrets/process-secrets.ts";
import type { WorkerProblem } from "./types.ts";

const periodMs = 60_000;
const linesPerKindMax = 10;

interface Period {
  /** The printed messages without their ids and numbers, so that a flood of one problem hides no other. */
  readonly patterns: Set<string>;
  omitted: number;
}

export class ProblemPrinter {
  readonly #periods = new Map<WorkerProblem["kind"], Period>();

  print({ kind, message }: WorkerProblem): void {
    const period = this.#periods.get(kind) ?? this.#beginPeriod(kind);
    const pattern = withoutIds(message);
    if (period.patterns.has(pattern) || period.patterns.size >= linesPerKindMax) {
      period.omitted++;
      return;
    }
    period.patterns.add(pattern);
    // A warning may quote a step's name or an error.
    printLine(visibleMessage(processMask("error").hide(message)));
  }

  /** Prints the counts that are due at the end of their periods, which an exiting process would not reach. */
  flush(): void {
    for (const [kind, period] of this.#periods) printOmitted(kind, period);
  }

  #beginPeriod(kind: WorkerProblem["kind"]): Period {
    const period: Period = { patterns: new Set(), omitted: 0 };
    this.#periods.set(kind, period);
    setTimeout(() => {
      this.#periods.delete(kind);
      printOmitted(kind, period);
    }, periodMs).unref();
    return period;
  }
}

function printOmitted(kind: WorkerProblem["kind"], period: Period): void {
  if (period.omitted === 0) return;
  printLine(
    `Omitted ${plural(period.omitted, "problem")} of the kind "${kind}" in the last minute. To get all of them, use worker.on("problem").`,
  );
  period.omitted = 0;
}

/** A console ignores a closed stderr. The global one will not do, because Jest fails a run that uses it after a test. */
export function printLine(text: string): void {
  new Console(process.stderr).error("[skein] %s", text);
}
