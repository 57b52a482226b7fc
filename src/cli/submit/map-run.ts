// Runs a map: submits the inputs, follows the outcomes, handles Ctrl-C and prints the summary.

import { delay } from "../../lib/abort.ts";
import { commandArguments } from "../../protocol/data/command-input.ts";
import type { Task } from "../../sdk/task.ts";
import type { JobHandle } from "../../sdk/job-handle.ts";
import type { Skein } from "../../sdk/skein.ts";
import type { Cli } from "../invocation/cli.ts";
import type { TaskAddress } from "../task-output/follow-task.ts";
import { watchAttention } from "../task-output/attention.ts";
import { Quit } from "../text/errors.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { cacheText, count, shortId } from "../../protocol/text.ts";
import type { JobFiles } from "../data/job-files.ts";
import type { MapInputs } from "../inputs/inputs.ts";
import { onInterrupts } from "../process/interrupts.ts";
import type { CommandFlags } from "./command-options.ts";
import { detachedOption, skippedText, wasSkipped } from "./flow-submit.ts";
import { toSubmitOptions } from "./job-options.ts";
import { JobOutput, outputStep, type OutputFlags } from "./job-output.ts";
import { doneTasks, incompleteText } from "../text/job-text.ts";
import { sayMapNotices } from "./map-notices.ts";
import type { SubmitFlags } from "./map-submit.ts";
import type { MapSubmit } from "./map-work.ts";
import { sayRaised } from "./say-raised.ts";
import { warnIfStuck, warnIfStuckLater } from "./warn-stuck.ts";
import { stepsText, type Suggestion } from "../text/wrap.ts";

export interface MapRunOptions extends SubmitFlags, CommandFlags, OutputFlags {
  readonly detach?: boolean;
  readonly json?: boolean | undefined;
}

interface Delivery {
  /** What to print: a line of JSON per result, or the commands' output. */
  readonly shows: "results" | "output";
  readonly out: JobFiles | undefined;
  readonly submit: MapSubmit;
}

/** How long to wait for a second Ctrl-C. */
const secondMs = 3_000;
/** How long Ctrl-C waits for the job's counts. */
const countsMs = 1_000;
/** It names the place, because an option at the end of the line would be an argument of the command. */
const resumeAdvice =
  "If you repeat this command, begin it with `skein map --resume` to skip the inputs that have succeeded.";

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
  readonly #submitMap: MapSubmit;
  #job: JobHandle<unknown> | undefined;
  #fed = false;
  #isSkipped = false;

  constructor(cli: Cli, skein: Skein, options: MapRunOptions, { shows, out, submit }: Delivery) {
    this.#cli = cli;
    this.#skein = skein;
    this.#options = options;
    this.#shows = shows;
    this.#out = out;
    this.#submitMap = submit;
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
    const shown = { ...this.#options, shows: this.#shows, isCommand: task.kind === "command" };
    const output = new JobOutput(cli, this.#skein, {
      ...shown,
      size,
      isChild: this.#skein.client.hasPass === true,
      // Nothing would fill the file. The suggested command writes it.
      ...(this.#options.detach && { joblog: undefined }),
    });
    const steps = (id: string) => [
      outputStep(id, shown),
      ...(this.#out ? [this.#out.step(id)] : []),
    ];
    const watched = Promise.withResolvers<void>();
    // The promise can reject while inputs are still being sent, before it is awaited.
    watched.promise.catch(() => {});
    let started = false;
    const onJob = (handle: JobHandle<unknown>) => {
      started = true;
      this.#isSkipped = wasSkipped(handle, this.#options);
      if (this.#isSkipped) cli.say(skippedText(handle.id, this.#options));
      if (this.#options.detach) return watched.resolve();
      if (this.#isSkipped) cli.say("Its results follow. Ctrl-C leaves it running.");
      this.#follow(handle, output, signal).then(watched.resolve, watched.reject);
    };
    try {
      const job = await this.#submit(onJob);
      this.#fed = true;
      const submitted = { skein: this.#skein, task, id: job.id, flags: this.#options };
      if (!this.#isSkipped) await sayMapNotices(submitted, cli, signal);
      if (this.#options.detach) {
        this.#detached(job.id, steps(job.id));
        return await warnIfStuck(this.#skein.client, job.id, cli);
      }
      await watched.promise;
      this.#out?.conclude(job.id, { isQuiet: !cli.io.stderr.isTTY });
      this.#out?.warnOfOthers();
      if (!this.#out) output.mentionFiles(job.id);
      if (this.#options.cache ?? task.policy.cache) await this.#sayCached(job, signal);
      if (this.#options.memoryMax ?? task.policy.retry?.memoryMax)
        await sayRaised(job, cli, signal);
      if (this.#isSkipped) await this.#checkComplete(job, signal);
      output.conclude(job.id, performance.now() - begin);
      await output.nameFailingWorkers(signal);
      await this.#sayUnsent(task, output.failedTask, signal);
      output.repeatWarning();
    } catch (error) {
      if (started) await watched.promise.catch(() => {});
      if (this.#watching.signal.aborted) await this.#left(output, steps);
      else if (this.#out && this.#job) {
        const isOngoing = this.#fed ? " That does not stop the job." : "";
        cli.sayNext(`Not all files were saved.${isOngoing}`, this.#out.step(this.#job.id));
      }
      throw error;
    }
  }

  async #submit(onJob: (job: JobHandle<unknown>) => void): Promise<JobHandle<unknown>> {
    const job = await this.#submitMap({
      ...toSubmitOptions(this.#options),
      ...detachedOption(this.#options, this.#skein.client),
      signal: AbortSignal.any([this.#feeding.signal, this.#cli.io.signal]),
      onJob: (handle) => {
        this.#job = handle;
        onJob(handle);
      },
    });
    return job;
  }

  async #follow(job: JobHandle<unknown>, output: JobOutput, signal: AbortSignal): Promise<void> {
    const over = new AbortController();
    await using _attention = watchAttention(this.#skein.client, job.id, this.#cli);
    using _warning = warnIfStuckLater(this.#skein.client, job.id, this.#cli);
    const out = this.#out;
    const both = AbortSignal.any([signal, over.signal]);
    // Files have their own stream of outcomes, so that neither they nor the output wait for the other.
    const saving = out?.save(job.id, { follow: true, signal: both });
    const watching = output.follow(job, both).then(() => {
      if (out) out.showsProgress = true;
    });
    try {
      await Promise.all([watching, saving]);
    } finally {
      over.abort();
      await Promise.allSettled([watching, saving]);
    }
  }

  #interrupted(): void {
    if (this.#fed || this.#isSkipped) return this.#watching.abort(new Quit(exitCodes.interrupted));
    // A resume may still be waiting for an earlier job, which keeps running.
    if (this.#options.resume && !this.#job) this.#cli.say("\nThe job was not resumed.");
    else this.#cli.say("\nNot all inputs were sent, so the job was cancelled.");
    this.#feeding.abort(new Quit(exitCodes.interrupted));
  }

  /** Handles the first Ctrl-C: the job keeps running unless a second one follows soon. */
  async #left(output: JobOutput, stepsOf: (job: string) => Suggestion[]): Promise<void> {
    const cli = this.#cli;
    const job = this.#job;
    if (!job) return;
    const id = shortId(job.id);
    const soon = `Press Ctrl-C again within ${secondMs / 1_000} s to cancel it.`;
    const asks = cli.io.stderr.isTTY && !this.#isSkipped;
    const state = `keeps running${await progressText(job)}`;
    cli.say(`\nNo longer watching: job ${id} ${state}. ${asks ? soon : ""}`.trimEnd());
    cli.raw(stepsText([...stepsOf(job.id), ["cancel", `skein job cancel ${id}`]], cli.err));
    if (this.#shows === "output" && !this.#isSkipped) cli.say(resumeAdvice);
    output.repeatWarning();
    if (!asks) return;
    await delay(secondMs, this.#second.signal).catch(() => {});
    if (!this.#second.signal.aborted) return;
    await job.cancel("cancelled with Ctrl-C", { signal: cli.io.signal });
    cli.say(`${cli.err.symbols.ok} Job ${id} was cancelled.`);
  }

  #detached(id: string, steps: readonly Suggestion[]): void {
    const cli = this.#cli;
    if (this.#options.json) return cli.json({ job: id, ...(this.#isSkipped && { skipped: true }) });
    cli.print(`${id}\n`);
    cli.raw(stepsText([...steps, ["state", `skein job get ${shortId(id)}`]], cli.err));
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

  async #sayUnsent(
    { command }: Task<unknown, unknown>,
    failed: TaskAddress | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    if (failed === undefined || this.#isSkipped) return;
    // Without the input, the other arguments are still worth a look.
    const view = await this.#skein.client
      .task(failed.job, failed.task, { signal })
      .catch(() => undefined);
    const { sayUnsent, unreadPathAdvice } = await import("./unsent-files.ts");
    if (!command) {
      const advice = view && unreadPathAdvice(view);
      if (advice) this.#cli.say(advice);
      return;
    }
    const argv = commandArguments(command, JSON.stringify(view?.input ?? null));
    sayUnsent(argv, this.#options, this.#cli, view?.input);
  }
}

/** Only the cluster knows the total, because most inputs are not counted before they are sent. */
async function progressText(job: JobHandle<unknown>): Promise<string> {
  // Ctrl-C must also work while no master responds.
  const view = await job.view({ signal: AbortSignal.timeout(countsMs) }).catch(() => undefined);
  return view && !view.open ? ` (${count(doneTasks(view))} of ${count(view.tasks)} done)` : "";
}
