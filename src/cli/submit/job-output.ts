// Prints a job's output in input order, and then says how the job ended. `skein map` and `skein output` both use this,
// so they print the same.

import { shellWord } from "../../text/shell/command-line.ts";
import { inputTag } from "../../display/input-label.ts";
import { keptIn } from "../../protocol/data/kept-files.ts";
import type { CommandResult } from "../../protocol/model.ts";
import { count, duration, plural, shortId } from "../../text/format.ts";
import { existingOutcomes, type JobHandle } from "../../sdk/job-handle.ts";
import { type Outcome, readOutcomes } from "../../sdk/results/outcomes.ts";
import type { Skein } from "../../sdk/skein.ts";
import type { Cli } from "../invocation/cli.ts";
import { exitCodes } from "../process/exit-codes.ts";
import type { TaskAddress } from "../task-output/follow-task.ts";
import { JobLog } from "../task-output/job-log.ts";
import { printOutput } from "../task-output/print-output.ts";
import { ReusedTasks } from "../task-output/reused-tasks.ts";
import { fetchLabel, TaskRows } from "../task-output/task-rows.ts";
import { failedSteps } from "../text/job-text.ts";
import { isOwnExit } from "../text/task-error.ts";
import type { Suggestion } from "../text/wrap.ts";
import { replacedText } from "./flow-submit.ts";
import { addressOf, MapWatch, resultLine, type Show } from "./map-watch.ts";

export interface OutputFlags {
  readonly tag?: boolean;
  readonly joblog?: string | undefined;
}

interface OutputOptions extends OutputFlags {
  /** What to print: a line of JSON per result, or the commands' output. */
  readonly shows: "results" | "output";
  readonly isCommand: boolean;
  /** The number of tasks, if it is known. */
  readonly size: number | undefined;
  /** Whether a task may have submitted the job. */
  readonly isChild: boolean;
}

/** An interrupted map must exit soon, however many results it has. */
const recountMs = 1_000;

/** The command that prints what a map with these options prints. */
export function outputStep(
  job: string,
  options: Omit<OutputOptions, "size" | "isChild">,
): Suggestion {
  const { shows, isCommand, tag, joblog } = options;
  // A command that a module defines is printed like any other task of a module.
  const flags = [
    isCommand && shows === "results" && " --results",
    tag && " --tag",
    joblog !== undefined && ` --joblog ${shellWord(joblog)}`,
  ];
  return ["output", `skein output ${shortId(job)} -f${flags.filter(Boolean).join("")}`];
}

export class JobOutput {
  readonly watch: MapWatch;
  /** The first task that failed by itself. */
  failedTask: TaskAddress | undefined;
  readonly #cli: Cli;
  readonly #skein: Skein;
  readonly #options: OutputOptions;
  readonly #log: JobLog | undefined;
  readonly #reused: ReusedTasks | undefined;
  /** The exit codes of failed commands, with undefined for a failure without one. */
  readonly #failures = new Set<number | undefined>();
  readonly #warnings = new Set<string>();
  #hasBuildFailed = false;
  readonly #kept = { results: 0, hasFailures: false };
  /** The names of the output files, until two tasks have the same one. */
  #names: Set<string> | undefined = new Set();
  #files = 0;

  constructor(cli: Cli, skein: Skein, options: OutputOptions) {
    this.#cli = cli;
    this.#skein = skein;
    this.#options = options;
    this.#log = options.joblog === undefined ? undefined : new JobLog(options.joblog);
    this.#reused = options.isChild ? new ReusedTasks(skein) : undefined;
    this.watch = new MapWatch(cli, options.size);
  }

  /** Prints the outcomes until they end or the signal aborts. */
  follow(
    job: JobHandle<unknown>,
    signal: AbortSignal,
    outcomes: AsyncIterable<Outcome<unknown>> = existingOutcomes(job, { signal }),
  ): Promise<void> {
    const { client } = this.#skein;
    const { tag, joblog, isCommand } = this.#options;
    const rowsByJob = new Map<string, TaskRows>();
    const show: Show = (outcome) => {
      const address = addressOf(outcome, job.id);
      if (isCommand) this.#note(outcome, address);
      else if (outcome.state === "failed") this.failedTask ??= address;
      if (!tag && joblog === undefined) return this.#shown(address, outcome, signal);
      return async () => {
        const rows = rowsByJob.get(address.job) ?? new TaskRows(client, address.job);
        rowsByJob.set(address.job, rows);
        const row = await rows.get(address.task, this.watch.firstPending - outcome.task, signal);
        this.#log?.add(row, outcome, { isCommand });
        const prefix = tag ? (inputTag(row.inputJson) ?? String(outcome.task + 1)) : undefined;
        const shown = this.#shown(address, outcome, signal, prefix);
        if (typeof shown !== "string") await shown();
        else if (shown !== "" && !this.#cli.print(shown)) await this.#cli.io.stdout.drained();
      };
    };
    return this.watch.follow(job, signal, {
      outcomes,
      show,
      labelOf: (address) => fetchLabel(client, address, signal),
      onWritten: () => this.#log?.flush(),
    });
  }

  /** Called with each command's outcome as it arrives, which may be long before it is printed. */
  #note(outcome: Outcome<unknown>, address: TaskAddress): void {
    this.#kept.hasFailures ||= outcome.attempt > (outcome.state === "succeeded" ? 1 : 0);
    if (outcome.state !== "succeeded") {
      this.#failures.add(outcome.error.exitCode);
      if (outcome.state === "failed" && isOwnExit(outcome.reason)) this.failedTask ??= address;
      this.#hasBuildFailed ||= outcome.reason === "environment_failed";
      return;
    }
    this.#noteFiles(outcome.value);
  }

  #noteFiles(value: unknown): void {
    // A task that an operator has marked as succeeded may have any value.
    const result = value as Partial<CommandResult> | null | undefined;
    for (const name of Object.keys(result?.outputs ?? {}))
      if (this.#names?.add(name).size !== ++this.#files) this.#names = undefined;
    if (keptIn(result)) this.#kept.results++;
  }

  #shown(own: TaskAddress, outcome: Outcome<unknown>, signal: AbortSignal, tag?: string) {
    if (this.#options.shows === "results")
      return tag === undefined ? resultLine(outcome) : `${tag}\t${resultLine(outcome)}`;
    // The error has shown the build's last lines, and the logs of the tasks that waited for it would repeat them.
    if (this.#hasBuildFailed && outcome.state !== "succeeded") return "";
    if (outcome.attempt === 0 || outcome.logBytes === 0) return "";
    return async () => {
      const address = (await this.#reused?.ranAs(own, signal)) ?? own;
      const options = { signal, tag, warnings: this.#warnings };
      await printOutput(this.#skein.client, address, outcome, this.#cli, options);
    };
  }

  /** For a reader that does not save the outputs. */
  mentionFiles(job: string): void {
    if (this.#files === 0) return;
    const id = shortId(job);
    const folder = this.#names ? id : `'${id}/{#}'`;
    const text = `${plural(this.#files, "output file is", "output files are")} stored in the cluster.`;
    this.#cli.sayNext(text, ["save", `skein data get ${id} ${folder} -f`]);
  }

  /** Counts the files again after an interruption, when not all outcomes have been seen. Returns false if it cannot. */
  async recount(job: string): Promise<boolean> {
    if (!this.#options.isCommand) return true;
    this.#names = new Set();
    this.#files = 0;
    Object.assign(this.#kept, { results: 0, hasFailures: true });
    const reading = { follow: false, signal: AbortSignal.timeout(recountMs) };
    const rethrow = (_task: number, error: unknown) => {
      throw error;
    };
    try {
      for await (const outcome of readOutcomes(this.#skein.client, job, reading, rethrow))
        if (outcome.state === "succeeded") this.#noteFiles(outcome.value);
      return true;
    } catch {
      return false;
    }
  }

  async mentionKept(job: string): Promise<void> {
    const { results, hasFailures } = this.#kept;
    if (results === 0 && !hasFailures) return;
    const { mentionKept } = await import("../data/kept-files.ts");
    await mentionKept(this.#cli, this.#skein.client, job, { results, hasFailures });
  }

  /** Says how the job ended, and sets the exit code. */
  conclude(job: string, spentMs: number): void {
    const cli = this.#cli;
    const { watch } = this;
    const { failed, cancelled } = watch.tally;
    const { dim, symbols } = cli.err;
    const id = shortId(job);
    const rate = count(Math.round(watch.done / (Math.max(1, spentMs) / 1_000)));
    const took = `in ${duration(spentMs)} (${rate}/s)   job ${id}`;
    if (failed + cancelled === 0) {
      if (!cli.io.stderr.isTTY || cli.exitCode !== 0) return;
      return cli.say(dim(`${symbols.ok} ${plural(watch.done, "task")} succeeded ${took}`));
    }
    cli.exitCode = failed + cancelled < watch.done ? exitCodes.failed : this.#exitCode();
    if (watch.isReplaced) return cli.say(`${symbols.fail} ${replacedText(id)}`);
    const parts = [
      failed && `${count(failed)} failed`,
      cancelled && `${count(cancelled)} cancelled`,
    ];
    const bad = parts.filter(Boolean).join(", ");
    const steps = failedSteps({ id: job, tasks: watch.done, counts: watch.tally });
    cli.sayNext(`${symbols.fail} ${bad} of ${plural(watch.done, "task")} ${took}`, ...steps);
  }

  /** Call this after `conclude`. */
  async nameFailingWorkers(signal: AbortSignal): Promise<void> {
    const { failed, succeeded } = this.watch.tally;
    if (!this.failedTask || failed === 1 || succeeded === 0) return;
    const { sayFailingWorkers } = await import("./failing-workers.ts");
    await sayFailingWorkers(this.#skein.client, this.failedTask, this.#cli, signal);
  }

  /** For a map without a success. Returns 126 or 127, like `skein run`, if every task had that code. */
  #exitCode(): number {
    // For compatibility, a module's task always exits with 1 on failure, even if it is a command.
    if (this.#options.shows === "results") return exitCodes.failed;
    const [only, ...others] = this.#failures;
    const isStart = only === exitCodes.noProgram || only === exitCodes.notExecutable;
    return isStart && others.length === 0 ? only : exitCodes.failed;
  }
}
