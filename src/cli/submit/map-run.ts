// Runs a map: submits the inputs, follows the outcomes, handles Ctrl-C and prints the summary.

import { once } from "node:events";
import type { JobView } from "../../client/index.ts";
import { commandArguments } from "../../values/command-input.ts";
import type { Task } from "../../sdk/task.ts";
import type { JobHandle } from "../../sdk/job-handle.ts";
import type { Skein } from "../../sdk/skein.ts";
import type { Cli } from "../invocation/cli.ts";
import type { TaskAddress } from "../task-output/follow-task.ts";
import { watchAttention } from "../task-output/attention.ts";
import { Quit } from "../text/errors.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { cacheText, shortId } from "../../text/format.ts";
import type { JobFiles } from "../data/job-files.ts";
import type { MapInputs } from "../inputs/inputs.ts";
import { onTermination } from "../process/interrupts.ts";
import { cancelJob, cancelMs } from "./cancel-job.ts";
import type { CommandFlags } from "./command-options.ts";
import { detachedOption, skippedText, wasSkipped } from "./flow-submit.ts";
import { toSubmitOptions } from "./job-options.ts";
import { JobOutput, outputStep, type OutputFlags } from "./job-output.ts";
import { incompleteText } from "../text/job-text.ts";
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

/** The advice says where to put the option, because at the end of the line it would be an argument of the command. */
const resumeAdvice =
  "To continue, repeat this command, and begin it with `skein map --resume`. That skips the inputs that have succeeded.";

export class MapRun {
  readonly #cli: Cli;
  readonly #skein: Skein;
  readonly #options: MapRunOptions;
  /** Aborted by an interruption while inputs are still being sent. */
  readonly #feeding = new AbortController();
  /** Aborted by any interruption. */
  readonly #watching = new AbortController();
  /** Aborted when the timeout for confirming the cancel expires. */
  readonly #giveUp = new AbortController();
  readonly #shows: Delivery["shows"];
  readonly #out: Delivery["out"];
  readonly #submitMap: MapSubmit;
  #job: JobHandle<unknown> | undefined;
  #fed = false;
  #isSkipped = false;
  #isDetached = false;
  #cancelling: Promise<JobView | undefined> | undefined;

  constructor(cli: Cli, skein: Skein, options: MapRunOptions, { shows, out, submit }: Delivery) {
    this.#cli = cli;
    this.#skein = skein;
    this.#options = options;
    this.#shows = shows;
    this.#out = out;
    this.#submitMap = submit;
  }

  async run(task: Task<unknown, unknown>, inputs: MapInputs): Promise<void> {
    const { io } = this.#cli;
    const stop = (reason: unknown) => this.#stop(reason);
    const onClosed = () => stop(io.signal.reason);
    using listeners = new DisposableStack();
    listeners.defer(io.onInterrupt(() => stop(new Quit(exitCodes.interrupted))));
    const isInTask = this.#skein.client.hasPass === true;
    listeners.use(onTermination(io, isInTask, () => stop(new Quit(exitCodes.terminated))));
    io.signal.throwIfAborted();
    io.signal.addEventListener("abort", onClosed);
    listeners.defer(() => io.signal.removeEventListener("abort", onClosed));
    const { signal } = this.#watching;
    try {
      await Promise.race([this.#run(task, inputs), once(this.#giveUp.signal, "abort")]);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    if (!signal.aborted) return;
    await this.#sayStopped(task);
    signal.throwIfAborted();
  }

  async #run(task: Task<unknown, unknown>, inputs: MapInputs): Promise<void> {
    const cli = this.#cli;
    const begin = performance.now();
    const { signal } = this.#watching;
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
        signal.throwIfAborted();
        this.#detached(job.id, steps(job.id));
        return await warnIfStuck(this.#skein.client, job.id, cli);
      }
      await watched.promise;
      this.#out?.conclude(job.id, { isQuiet: !cli.io.stderr.isTTY });
      this.#out?.checkOthers();
      if (!this.#out) output.mentionFiles(job.id);
      if (this.#options.cache ?? task.policy.cache) await this.#sayCached(job, signal);
      if (this.#options.memoryMax ?? task.policy.retry?.memoryMax)
        await sayRaised(job, cli, signal);
      if (this.#isSkipped) await this.#checkComplete(job, signal);
      output.conclude(job.id, performance.now() - begin);
      await output.nameFailingWorkers(signal);
      await this.#sayUnsent(task, output.failedTask, signal);
      await output.mentionKept(job.id);
    } catch (error) {
      if (started) await watched.promise.catch(() => {});
      if (signal.aborted) await this.#mentionFilesAfterStop(output);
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
      signal: this.#feeding.signal,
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

  /** Further signals are ignored, because npx and `timeout` deliver one twice, and the cancel must not be lost. */
  #stop(reason: unknown): void {
    if (this.#watching.signal.aborted) return;
    this.#watching.abort(reason);
    if (!this.#fed) this.#feeding.abort(reason);
    setTimeout(() => this.#giveUp.abort(), cancelMs).unref();
    // The terminal has echoed "^C".
    if (this.#cli.io.stderr.isTTY) this.#cli.raw("\n");
    // A slow reader of the output must not delay this.
    if (this.#job) void this.#cancel(this.#job);
  }

  /** Resolves to the job if it was cancelled. */
  #cancel({ id }: JobHandle<unknown>): Promise<JobView | undefined> {
    if (this.#isSkipped || this.#isDetached) {
      const text = `Job ${shortId(id)} keeps running.`;
      if (!this.#cancelling) this.#cli.sayNext(text, ["cancel", `skein job cancel ${shortId(id)}`]);
      return (this.#cancelling ??= Promise.resolve(undefined));
    }
    const { client } = this.#skein;
    return (this.#cancelling ??= cancelJob(this.#cli, client, id, this.#giveUp.signal));
  }

  async #mentionFilesAfterStop(output: JobOutput): Promise<void> {
    const job = this.#job;
    if (!job || this.#isSkipped || this.#isDetached) return;
    // Running commands store their files only once they are cancelled.
    await this.#cancelling;
    if (this.#giveUp.signal.aborted) return;
    if (!(await output.recount(job.id))) {
      const id = shortId(job.id);
      return this.#cli.sayNext(
        "Any files that the commands wrote are stored in the cluster.",
        ["outputs", `skein data get ${id} '${id}/{#}' -f`],
        ["others", `skein data get ${id} --kept`],
      );
    }
    if (!this.#out) output.mentionFiles(job.id);
    await output.mentionKept(job.id);
  }

  async #sayStopped(task: Task<unknown, unknown>): Promise<void> {
    const cli = this.#cli;
    const job = this.#job;
    if (!job) return this.#sayUnsubmitted();
    const cancelled = await this.#cancel(job);
    if (this.#out) cli.sayNext("Not all files were saved.", this.#out.step(job.id));
    if (!cancelled) return;
    const { unique, key } = this.#options;
    if (task.command && (unique ?? key) === undefined) cli.say(resumeAdvice);
    else if (!cancelled.incomplete)
      cli.raw(stepsText([["continue", `skein job retry ${shortId(job.id)} --force`]], cli.err));
  }

  /** The client cancels the job of an interrupted submit, but only if it reaches the cluster. */
  async #sayUnsubmitted(): Promise<void> {
    const cli = this.#cli;
    try {
      await this.#skein.client.jobs({ limit: 1 }, { signal: this.#giveUp.signal });
      cli.say(this.#options.resume ? "The job was not resumed." : "The map was not started.");
    } catch {
      const text = "The cluster does not respond. If it has received the job, that may still run.";
      cli.sayNext(`${cli.err.symbols.warn} ${text}`, ["check", "skein job list"]);
    }
  }

  #detached(id: string, steps: readonly Suggestion[]): void {
    const cli = this.#cli;
    this.#isDetached = true;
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
    // Without the input, the other arguments are still worth checking.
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
