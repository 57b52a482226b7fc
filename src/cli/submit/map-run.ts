// Runs a map: submits the inputs, follows the outcomes, handles Ctrl-C and prints the summary.

import { delay } from "../../lib/abort.ts";
import { commandArguments } from "../../protocol/data/command-input.ts";
import type { CommandResult } from "../../protocol/model.ts";
import { defer } from "../../sdk/deferred.ts";
import type { Task } from "../../sdk/task.ts";
import type { JobHandle } from "../../sdk/job-handle.ts";
import type { Outcome } from "../../sdk/results/outcomes.ts";
import type { Skein } from "../../sdk/skein.ts";
import type { Cli } from "../invocation/cli.ts";
import { checkDelivered } from "../task-output/cut-output.ts";
import { followAttemptBriefly, writeRecord } from "../task-output/follow-task.ts";
import { ReusedTasks } from "../task-output/reused-tasks.ts";
import { noticeAsking } from "../task-output/say-asking.ts";
import { Quit } from "../text/errors.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { cacheText, count, duration, plural, shortId } from "../../protocol/text.ts";
import type { JobFiles } from "../data/job-files.ts";
import type { MapInputs } from "../inputs/inputs.ts";
import { onInterrupts } from "../process/interrupts.ts";
import type { CommandFlags } from "./command-options.ts";
import { detachedOption, replacedText, skippedText, wasSkipped } from "./flow-submit.ts";
import { toSubmitOptions, type JobOptions } from "./job-options.ts";
import { MapWatch } from "./map-watch.ts";
import { discardedAdvice } from "./out-advice.ts";
import { isOwnExit } from "../text/task-error.ts";
import { failedSteps, incompleteText } from "../text/job-text.ts";
import { sayRaised } from "./say-raised.ts";
import { warnIfStuck, warnIfStuckLater } from "./warn-stuck.ts";
import { stepsText, type Suggestion } from "../text/wrap.ts";

export interface MapRunOptions extends JobOptions, CommandFlags {
  readonly detach?: boolean;
  readonly stop?: boolean;
  readonly json?: boolean | undefined;
}

interface Delivery {
  /** What to print: a line of JSON per result, or the commands' output. */
  readonly shows: "results" | "output";
  readonly out: JobFiles | undefined;
}

/** How long to wait for a second Ctrl-C. */
const secondMs = 3_000;

export class MapRun {
  readonly #cli: Cli;
  readonly #skein: Skein;
  readonly #options: MapRunOptions;
  /** Aborted by Ctrl-C while inputs are still being sent, which cancels the job. */
  readonly #feeding = new AbortController();
  /** Aborted by Ctrl-C after all inputs are sent. The job keeps running. */
  readonly #watching = new AbortController();
  readonly #second = new AbortController();
  readonly #shows: Delivery["shows"];
  readonly #out: Delivery["out"];
  /** The exit codes of failed commands, with undefined for a failure without one. */
  readonly #failures = new Set<number | undefined>();
  #job: JobHandle<unknown> | undefined;
  /** The first command that failed by itself. */
  #failedTask: number | undefined;
  /** The first files that a cached command wrote outside $SKEIN_OUT. */
  #discarded: readonly string[] | undefined;
  #reused: ReusedTasks | undefined;
  #hasBuildFailed = false;
  #fed = false;
  #isSkipped = false;

  constructor(cli: Cli, skein: Skein, options: MapRunOptions, { shows, out }: Delivery) {
    this.#cli = cli;
    this.#skein = skein;
    this.#options = options;
    this.#shows = shows;
    this.#out = out;
  }

  async run(task: Task<unknown, unknown>, inputs: MapInputs): Promise<void> {
    const cli = this.#cli;
    const begin = performance.now();
    using _interrupts = onInterrupts(
      cli.io,
      () => this.#interrupted(),
      () => this.#second.abort(new Quit(exitCodes.interrupted)),
    );
    const signal = AbortSignal.any([this.#watching.signal, this.#feeding.signal, cli.io.signal]);
    // An earlier job may have another number of tasks.
    const size = this.#options.overlap === "skip" ? undefined : inputs.size;
    const watch =
      task.kind === "command" && this.#shows === "output"
        ? new MapWatch(cli, size, (outcome) => this.#output(outcome, signal))
        : new MapWatch(cli, size);
    const watched = defer<void>();
    // The promise can reject while inputs are still being sent, before it is awaited.
    watched.promise.catch(() => {});
    let started = false;
    const onJob = (handle: JobHandle<unknown>) => {
      started = true;
      this.#isSkipped = wasSkipped(handle, this.#options);
      if (this.#isSkipped) cli.say(skippedText(handle.id, this.#options));
      if (this.#options.detach) return watched.resolve();
      if (this.#isSkipped) cli.say("Its results follow. Ctrl-C leaves it running.");
      this.#follow(handle, watch, signal).then(watched.resolve, watched.reject);
    };
    try {
      const job = await this.#submit(task, inputs, onJob);
      this.#fed = true;
      if (this.#options.detach) {
        this.#detached(job.id);
        return await warnIfStuck(this.#skein.client, job.id, cli);
      }
      await watched.promise;
      this.#out?.conclude(job.id, { isQuiet: !cli.io.stderr.isTTY });
      this.#out?.warnOfOthers();
      if (this.#discarded) cli.say(`${cli.err.symbols.warn} ${discardedAdvice(this.#discarded)}`);
      if (this.#options.cache ?? task.policy.cache) await this.#sayCached(job, signal);
      if (this.#options.memoryMax ?? task.policy.retry?.memoryMax)
        await sayRaised(job, cli, signal);
      if (this.#isSkipped) await this.#checkComplete(job, signal);
      this.#conclude(job, watch, performance.now() - begin);
      await this.#sayUnsent(task, job.id, signal);
    } catch (error) {
      if (started) await watched.promise.catch(() => {});
      if (this.#watching.signal.aborted) await this.#left(watch);
      else if (this.#out && this.#job) {
        const isOngoing = this.#fed ? " That does not stop the job." : "";
        cli.sayNext(`Not all files were saved.${isOngoing}`, this.#out.step(this.#job.id));
      }
      throw error;
    }
  }

  async #submit(
    task: Task<unknown, unknown>,
    inputs: MapInputs,
    onJob: (job: JobHandle<unknown>) => void,
  ): Promise<JobHandle<unknown>> {
    const { stop } = this.#options;
    const job = await this.#skein.map(task, inputs.items, {
      ...toSubmitOptions(this.#options),
      ...detachedOption(this.#options, this.#skein.client),
      ...(stop ? { onFailure: "stop" } : {}),
      signal: AbortSignal.any([this.#feeding.signal, this.#cli.io.signal]),
      onJob: (handle) => {
        this.#job = handle;
        onJob(handle);
      },
    });
    return job;
  }

  async #follow(job: JobHandle<unknown>, watch: MapWatch, signal: AbortSignal): Promise<void> {
    const over = new AbortController();
    const noticing = noticeAsking(this.#skein.client, job.id, this.#cli, over.signal);
    using _warning = warnIfStuckLater(this.#skein.client, job.id, this.#cli);
    const out = this.#out;
    const both = AbortSignal.any([signal, over.signal]);
    // Files have their own stream of outcomes, so that neither they nor the output wait for the other.
    const saving = out?.save(job.id, { follow: true, signal: both });
    const watching = watch.follow(job, both).then(() => {
      if (out) out.showsProgress = true;
    });
    try {
      await Promise.all([watching, saving]);
    } finally {
      over.abort();
      await Promise.allSettled([watching, saving]);
      await noticing;
    }
  }

  /** Shows a command's output in one piece, like `parallel -k`. */
  #output(outcome: Outcome<unknown>, signal: AbortSignal) {
    if (outcome.state !== "succeeded") this.#failures.add(outcome.error.exitCode);
    const { task, attempt, logBytes } = outcome;
    if (outcome.state === "failed" && isOwnExit(outcome.reason)) this.#failedTask ??= task;
    this.#hasBuildFailed ||=
      outcome.state === "failed" && String(outcome.reason) === "environment_failed";
    // The error has shown the build's last lines, and the logs of the tasks that waited for it would repeat them.
    if (this.#hasBuildFailed && outcome.state !== "succeeded") return "";
    const isOwnResult = outcome.state === "succeeded" && !this.#isSkipped;
    // A task that an operator has marked as succeeded may have any value.
    const { stdout, discarded } = (isOwnResult && (outcome.value as CommandResult | null)) || {};
    this.#discarded ??= discarded;
    if (attempt === 0 || logBytes === 0) return "";
    // The result includes the tail of stdout. That is often the whole output, which saves fetching the log.
    const isWhole =
      stdout !== undefined && Buffer.byteLength(stdout) === logBytes && !stdout.includes("\ufffd");
    if (isWhole)
      return () => writeRecord({ stream: "stdout", bytes: Buffer.from(stdout) }, this.#cli);
    return async () => {
      const { client } = this.#skein;
      this.#reused ??= new ReusedTasks(this.#skein);
      const address = await this.#reused.ranAs({ job: this.#job?.id ?? "", task }, signal);
      const delivered = await followAttemptBriefly(client, address, attempt, this.#cli, signal);
      checkDelivered(outcome, delivered, this.#cli);
    };
  }

  #interrupted(): void {
    if (this.#fed || this.#isSkipped) return this.#watching.abort(new Quit(exitCodes.interrupted));
    this.#cli.say("\nNot all inputs were sent, so the job was cancelled.");
    this.#feeding.abort(new Quit(exitCodes.interrupted));
  }

  /** Handles the first Ctrl-C: the job keeps running unless a second one follows soon. */
  async #left(watch: MapWatch): Promise<void> {
    const cli = this.#cli;
    const job = this.#job;
    if (!job) return;
    const id = shortId(job.id);
    const soon = `Press Ctrl-C again within ${secondMs / 1_000} s to cancel it.`;
    const asks = cli.io.stderr.isTTY && !this.#isSkipped;
    const state = `${count(watch.done)} of ${count(watch.total)} done`;
    cli.say(
      `\nNo longer watching: job ${id} keeps running (${state}). ${asks ? soon : ""}`.trimEnd(),
    );
    const steps: readonly Suggestion[] = [
      this.#out?.step(job.id) ?? ["results", `skein results ${id} -f`],
      ["cancel", `skein job cancel ${id}`],
    ];
    cli.raw(stepsText(steps, cli.err));
    if (!asks) return;
    await delay(secondMs, this.#second.signal).catch(() => {});
    if (!this.#second.signal.aborted) return;
    await job.cancel("cancelled with Ctrl-C", { signal: cli.io.signal });
    cli.say(`${cli.err.symbols.ok} Job ${id} was cancelled.`);
  }

  #detached(id: string): void {
    const cli = this.#cli;
    if (this.#options.json) return cli.json({ job: id, ...(this.#isSkipped && { skipped: true }) });
    cli.print(`${id}\n`);
    const short = shortId(id);
    const steps: readonly Suggestion[] = [
      this.#out?.step(id) ?? ["results", `skein results ${short} -f`],
      ["state", `skein job get ${short}`],
    ];
    cli.raw(stepsText(steps, cli.err));
  }

  async #sayCached(job: JobHandle<unknown>, signal: AbortSignal): Promise<void> {
    // The job has ended, so a failure of this extra read is not an error.
    const cache = (await job.view({ signal }).catch(() => undefined))?.cache;
    const why = cache?.unstored ? ` To see why: skein why ${shortId(job.id)}/TASK` : "";
    if (cache) this.#cli.say(`${cacheText(cache)}.${why}`);
  }

  /** For the job of another client. If this map cannot send its own inputs, its submit fails. */
  async #checkComplete(job: JobHandle<unknown>, signal: AbortSignal): Promise<void> {
    const view = await job.view({ signal });
    if (!view.incomplete) return;
    this.#cli.exitCode = exitCodes.failed;
    this.#cli.say(incompleteText(view, this.#cli.err));
  }

  #conclude(job: JobHandle<unknown>, watch: MapWatch, spentMs: number): void {
    const cli = this.#cli;
    const { failed, cancelled } = watch.tally;
    const { dim, symbols } = cli.err;
    const id = shortId(job.id);
    const rate = count(Math.round(watch.done / (spentMs / 1_000)));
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
    const steps = failedSteps({ id: job.id, tasks: watch.done, counts: watch.tally });
    cli.sayNext(`${symbols.fail} ${bad} of ${plural(watch.done, "task")} ${took}`, ...steps);
  }

  async #sayUnsent(
    { command }: Task<unknown, unknown>,
    job: string,
    signal: AbortSignal,
  ): Promise<void> {
    if (!command || this.#failedTask === undefined || this.#isSkipped) return;
    // Without the input, the other arguments are still worth a look.
    const view = await this.#skein.client
      .task(job, this.#failedTask, { signal })
      .catch(() => undefined);
    const argv = commandArguments(command, JSON.stringify(view?.input ?? null));
    (await import("./unsent-files.ts")).sayUnsent(argv, this.#options, this.#cli, view?.input);
  }

  /** For a map without a success. Returns 126 or 127, like `skein run`, if every task had that code. */
  #exitCode(): number {
    const [only, ...others] = this.#failures;
    const isStart = only === exitCodes.noProgram || only === exitCodes.notExecutable;
    return isStart && others.length === 0 ? only : exitCodes.failed;
  }
}
