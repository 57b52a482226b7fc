// Shows the activity of an app's jobs in the terminal of `skein up`: each output line with its job, and each failed
// attempt with its error and what happens next.
//
// A busy app prints more than anyone can read. So only a fixed amount is shown per period, and a notice counts the rest.

import type { Client, TaskDetailView } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { plural, shortId } from "../../text/format.ts";
import { applicationStack } from "../../display/stack-text.ts";
import { visibleLines, visibleText } from "../../text/visible-text.ts";
import type { AppAttempt, AppFailure, OnAppOutput } from "../../worker/slots/common/app-launch.ts";
import type { Cli } from "../invocation/cli.ts";
import { hasEnded } from "../text/job-text.ts";
import { truncate } from "../text/render.ts";
import type { Style } from "../text/style.ts";
import { appOutput } from "./app-output.ts";

/** `labeled` is for people. `raw` is for programs, which get every line as the app has printed it. */
export const appOutputModes = ["labeled", "raw", "none"] as const;

export interface AppConsoleOptions {
  readonly mode: (typeof appOutputModes)[number] | undefined;
  readonly json: boolean | undefined;
  readonly clock: Pick<Clock, "after">;
  /** Undefined until the masters have started. */
  readonly client: () => Pick<Client, "task"> | undefined;
}

const periodMs = 5_000;
const periodLinesMax = 100;
const periodFailuresMax = 10;
const lineCharsMax = 2_000;
const errorLinesMax = 8;
const idCharsMax = 40;
/** A producer generates a random id of this form if its caller gives none. */
const randomIdPattern = /^[0-9a-f]{32}$/;
/** The leader learns of a failure at about the same time as this process, so the first query may be too early. */
const verdictWaitsMs = [10, 40, 150, 800];
const askMs = 1_000;

interface Period {
  lines: number;
  failures: number;
  /** The job of the last line that was not shown. */
  hiddenJob: string | undefined;
  readonly cancelTimer: CancelTimer;
}

export class AppConsole {
  readonly #cli: Cli;
  readonly #o: AppConsoleOptions;
  readonly #mode: AppConsoleOptions["mode"];
  readonly #write: OnAppOutput;
  #period: Period | undefined;
  /** Failures are printed in the order of their arrival. */
  #printing = Promise.resolve();

  constructor(cli: Cli, options: AppConsoleOptions) {
    const { mode, json } = options;
    this.#cli = cli;
    this.#o = options;
    this.#mode = mode ?? (cli.io.stdout.isTTY && !json ? "labeled" : "raw");
    this.#write = appOutput(cli, { json, warn: (text) => cli.say(text) });
  }

  output(stream: "stdout" | "stderr", bytes: Buffer, attempt: AppAttempt | undefined): void {
    if (this.#mode === "none") return;
    if (this.#mode === "raw") return this.#write(stream, bytes);
    const period = this.#currentPeriod();
    // Each state of a progress bar becomes a line, or it would overwrite the label.
    const lines = bytes
      .toString()
      .replace(/\r?\n$/, "")
      .split(/\r\n?|\n/);
    const shown = lines.slice(0, Math.max(0, periodLinesMax - period.lines));
    period.lines += lines.length;
    if (attempt && shown.length < lines.length) period.hiddenJob = attempt.job;
    if (shown.length > 0) this.#writeLabeled(stream, shown, attempt);
  }

  failure(failure: AppFailure): void {
    if (this.#mode === "none") return;
    const isWithinLimit = ++this.#currentPeriod().failures <= periodFailuresMax;
    if (!isWithinLimit && this.#mode === "labeled") return;
    // A storm of failures must not become a storm of requests.
    if (!isWithinLimit) return this.#writeFailure(failure, "");
    const verdict = this.#verdictOn(failure);
    this.#printing = this.#printing.then(async () => this.#writeFailure(failure, await verdict));
  }

  /** Only the leader knows what follows a failure: steps have their own attempts, and a job may be held. */
  async #verdictOn({ job, task, attempt }: AppFailure): Promise<string> {
    for (const waitMs of verdictWaitsMs) {
      await delay(waitMs);
      const call = { retryMs: 0, signal: AbortSignal.timeout(askMs) };
      // The failure is worth showing even if no master responds.
      const view = await this.#o
        .client()
        ?.task(job, task, call)
        .catch(() => undefined);
      if (!view) break;
      if (view.attempts.some((one) => one.attempt === attempt && one.ended !== null))
        return verdictText(view, attempt);
    }
    return "";
  }

  #writeFailure(failure: AppFailure, verdict: string): void {
    const { symbols } = this.#cli.err;
    const lines = visibleLines(failure.error).split("\n");
    const [first, ...rest] = this.#mode === "raw" ? lines : briefStack(lines);
    const head = `${symbols.fail} Attempt ${failure.attempt} failed${verdict}: ${first}`;
    this.#writeLabeled("stderr", [head, ...rest], failure);
  }

  #writeLabeled(stream: "stdout" | "stderr", lines: readonly string[], attempt?: AppAttempt): void {
    const style = stream === "stdout" && !this.#o.json ? this.#cli.out : this.#cli.err;
    const label = style.dim(`${attempt ? nameOf(attempt, style) : "app"} |`);
    const cut = (line: string) =>
      line.length > lineCharsMax ? line.slice(0, lineCharsMax) + style.symbols.ellipsis : line;
    this.#write(stream, Buffer.from(lines.map((line) => `${label} ${cut(line)}\n`).join("")));
  }

  /** A period begins with its first line or failure, so an idle app needs no timer. */
  #currentPeriod(): Period {
    return (this.#period ??= {
      lines: 0,
      failures: 0,
      hiddenJob: undefined,
      cancelTimer: this.#o.clock.after(periodMs, () => this.#endPeriod()),
    });
  }

  #endPeriod(): void {
    const period = this.#period;
    this.#period = undefined;
    period?.cancelTimer();
    if (!period || this.#mode === "raw") return;
    const { lines, failures, hiddenJob } = period;
    const cli = this.#cli;
    const { warn } = cli.err.symbols;
    if (lines > periodLinesMax) {
      cli.sayNext(
        `${warn} Skipped ${plural(lines - periodLinesMax, "line")} of output.`,
        hiddenJob === undefined
          ? ["show all", "skein up --app-output raw"]
          : ["the last job's log", `skein logs ${shortId(hiddenJob)}`],
      );
    }
    if (failures > periodFailuresMax) {
      const skipped = plural(failures - periodFailuresMax, "failed attempt");
      cli.sayNext(`${warn} Skipped ${skipped}.`, ["failed jobs", "skein job errors"]);
    }
  }

  /** Prints the failures and counts that are still due. */
  async flush(): Promise<void> {
    await this.#printing;
    this.#endPeriod();
  }
}

function nameOf({ name, callerId, job }: AppAttempt, style: Style): string {
  if (callerId === undefined || randomIdPattern.test(callerId)) return `${name} ${shortId(job)}`;
  return `${name} ${truncate(visibleText(callerId), idCharsMax, style)} ${shortId(job)}`;
}

/** The application's frames come first, so that they are not cut off. Node's own do not help to find the error. */
function briefStack(lines: readonly string[]): string[] {
  const own = applicationStack(lines.join("\n"))?.split("\n") ?? [];
  const others = lines.filter((line) => !own.includes(line) && !/^\s+at (?:.*\()?node:/.test(line));
  return [...own, ...others].slice(0, errorLinesMax);
}

function verdictText(task: TaskDetailView, attempt: number): string {
  const isLatest = task.attempts.every((one) => one.attempt <= attempt);
  if (isLatest && task.asks) return " and is held for a manual retry";
  return isLatest && hasEnded(task) ? " and will not be retried" : " and will be retried";
}
