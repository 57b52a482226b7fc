// Sends one job's inputs to the cluster. A small job takes one request. A large one is opened, sent in parts,
// and closed (K1).
//
// - Parts are numbered in order and sent a few at a time. A part that overtakes its predecessor gets
//   `part_gap` and is resent after it.
// - After `finish`, every input is durable. After a failure, the job is cancelled.
// - A key may match an existing job. All inputs are still sent, because only the master can tell whether they
//   are the same. It refuses different, extra, or missing parts.
// - The same holds for a child that an earlier attempt submitted (F2). Its results are for inputs that may
//   differ, so `onJob` is called only after the last part has been confirmed.
// - With `overlap: "skip"` the answer may be somebody else's job. Nothing more is sent, and it is never cancelled.
// - An open job is polled while it waits for inputs. That keeps the master from cancelling it as abandoned, and
//   detects a cancellation without waiting for the next input.

import { setTimeout } from "node:timers/promises";
import type { Client, JobSpecInput, JobView, SubmittedView } from "../../client/index.ts";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { resumeLabel } from "../../protocol/compute/resume.ts";
import { incompleteJob, lacksRoom, SkeinError, type ErrorCode } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { Dependency } from "../../protocol/model.ts";
import { packedBefore } from "../bundling/same-code.ts";
import { multiplexed, type Receipt } from "../multiplexing/registry.ts";
import { allDependencies, type SubmitOptions } from "../spec.ts";
import type { DetachedSubmit, EarlierJob, SubmitIdentity } from "./detached-by-command.ts";
import type { InputPart } from "./inputs.ts";
import { withEarlierRecipes, withoutCpuMentions } from "./same-environment.ts";
import type { Payloads, Uploads } from "./uploads.ts";

export interface JobPlan {
  readonly spec: JobSpecInput;
  readonly options: SubmitOptions;
  /** The bundle, if the job has one. */
  readonly bundle: Payloads;
  /** The dependencies known in advance. Jobs that the inputs reference are added to them. */
  readonly dependencies: readonly Dependency[];
  readonly onJob?: ((job: Receipt) => void) | undefined;
  /** The W3C trace context to propagate. */
  readonly traceparent: string | undefined;
  /** The job may be a child of an earlier attempt. */
  readonly mayBeClaimed?: boolean;
  /** The job is detached, and an earlier attempt of this command may have submitted it. */
  readonly mayBeRepeat?: boolean;
  /** The task takes a key from its inputs, so the master needs the first of them to create the job. */
  readonly hasInputKeys?: boolean;
  /** The step that submits such a job. */
  readonly step?: string | undefined;
  /** Declares the task to the cluster, if the cluster does not know its name. */
  readonly declare?: (() => Promise<void>) | undefined;
  /** The clock for polling an open job. */
  readonly clock?: Clock;
}

interface PartPosition {
  readonly number: number;
  /** The number of its first task. */
  readonly first: number;
  /** Settles when the previous part does. */
  readonly before: Promise<void>;
}

const partsInFlightMax = 3;
export const pollMs: number = limits.openJobSilenceMs / 10;
/** The errors that mean that the job does not match these inputs. */
const refusals: ReadonlySet<ErrorCode> = new Set([
  "conflict",
  "job_closed",
  "part_differs",
  "part_gap",
]);

/** Thrown to stop writing a job that was not created, because an earlier job has the same unique name. */
export class Skipped extends Error {
  readonly job: Receipt;

  constructor(job: Receipt) {
    super(`job ${job.id} has the same unique name`);
    this.job = job;
  }
}

export class JobWriter {
  readonly #client: Client;
  readonly #uploads: Uploads;
  readonly #plan: JobPlan;
  #opening: Promise<SubmittedView> | undefined;
  #known = new Set<string>();
  #parts = 0;
  #tasks = 0;
  /** The parts in flight, oldest first. These promises never reject. */
  #inFlight: Promise<void>[] = [];
  #last: Promise<void> = Promise.resolve();
  /** Aborted at the first failure. A job that is sent in one request needs no controller. */
  #failing: AbortController | undefined;
  #stopPolling = () => {};
  /** The spec of the key's existing job, if it differs from ours only in how it was packed. */
  #packedBefore: JobSpecInput | undefined;

  constructor(client: Client, uploads: Uploads, plan: JobPlan) {
    this.#client = client;
    this.#uploads = uploads;
    this.#plan = plan;
  }

  /** Whether anything was sent. */
  get begun(): boolean {
    return this.#opening !== undefined;
  }

  /** Aborted when the job accepts no more inputs, so that callers can stop waiting for the next one. */
  get failed(): AbortSignal {
    return this.#failed.signal;
  }

  get #failed(): AbortController {
    return (this.#failing ??= new AbortController());
  }

  /** Sends a part, opening the job before the first one; resolves when there is room for the next. */
  async write(part: InputPart, jobs: ReadonlySet<string>): Promise<void> {
    this.failed.throwIfAborted();
    const { code, environment } = this.#plan.spec;
    const hasFiles = code.kind === "command" && code.files !== undefined;
    // The first part keeps the files of a command or a layer from being freed, so it must reach the master together with
    // the job. It also shows whether a `skein map` duplicates a map that is still running.
    const isMap = resumeLabel in (this.#plan.spec.labels ?? {});
    const needsPart =
      hasFiles || environment !== undefined || this.#plan.hasInputKeys === true || isMap;
    const opensJob = !this.#opening && needsPart;
    this.#opening ??= this.#open(jobs, opensJob ? part : undefined);
    this.#checkKnown(jobs);
    const before = this.#last;
    const position = { number: this.#parts++, first: this.#tasks, before };
    const sent = opensJob ? this.#opening.then(() => {}) : this.#send(part, position);
    this.#tasks += part.tasks;
    this.#last = sent.catch((error: unknown) => this.#failed.abort(error));
    this.#inFlight.push(this.#last);
    if (this.#inFlight.length >= partsInFlightMax) await this.#inFlight.shift();
    this.failed.throwIfAborted();
  }

  /** Waits until every part is acknowledged, and closes the job. */
  async finish(): Promise<SubmittedView> {
    await Promise.all(this.#inFlight);
    this.#stopPolling();
    this.failed.throwIfAborted();
    const job = await this.#opening;
    if (!job) throw new TypeError("nothing was written");
    const closed = await this.#close(job);
    // The master cannot check the parts of a retired job, so compare the task count.
    if (closed.tasks !== this.#tasks) throw this.#keyReused(job);
    if (this.#isClaimed(job)) this.#plan.onJob?.(job);
    return { ...job, ...closed };
  }

  async #close(job: SubmittedView): Promise<JobView> {
    try {
      return await this.#client.close(job.id, { parts: this.#parts }, this.#call());
    } catch (error) {
      throw await this.#explained(job, error);
    }
  }

  /** Submits the whole job in one request. With `waitMs`, the response waits for the job to end. */
  async whole(part: InputPart, jobs: ReadonlySet<string>, waitMs?: number) {
    const { bundle, options, traceparent } = this.#plan;
    const { signal } = options;
    if (part.payloads.size > 0) await this.#uploads.put(part.payloads, signal);
    const payloads = part.payloads.size === 0 ? bundle : new Map([...bundle, ...part.payloads]);
    const submitter = multiplexed(this.#client) ?? this.#client;
    const job = await this.#once<Receipt>(
      { jobs, lines: part.body, isOpen: false },
      ({ step, key }) =>
        this.#uploads.sendWith<Receipt>(
          payloads,
          signal,
          () =>
            submitter.submit(
              {
                head: this.#head(jobs, { key, payloads: [...part.payloads.keys()] }),
                lines: part.body,
              },
              { signal, cancelOnAbort: true, traceparent, waitMs, step },
            ),
          bundle,
        ),
    );
    if (job.skipped) return job;
    if (this.#wasThere(job) && job.state === "cancelled") throw this.#cancelled(job);
    return job;
  }

  /** Tries to cancel the job, unless it existed before and was only matched by the key. */
  async abandon(reason: string): Promise<void> {
    const job = await this.#opening?.catch(() => undefined);
    this.#stopPolling();
    if (!job || this.#wasThere(job)) return;
    // Ignore a failure here, which would hide the caller's original error.
    await this.#client.cancelJob(job.id, { reason }, { retryMs: 5_000 }).catch(() => {});
  }

  async #open(jobs: ReadonlySet<string>, first: InputPart | undefined): Promise<SubmittedView> {
    this.#known = new Set(jobs);
    const { bundle, options, onJob, traceparent } = this.#plan;
    if (first) await this.#uploads.put(first.payloads, options.signal);
    const more = { open: true, ...(first && { payloads: [...first.payloads.keys()] }) };
    const lines = first?.body ?? "";
    const open = ({ step, key }: SubmitIdentity) =>
      this.#client.submit(
        { head: this.#head(jobs, { ...more, key }), lines },
        // If this were in the spec, keys and claims would not match the jobs of earlier releases.
        { ...this.#call(), cancelOnAbort: true, ifClientGone: "cancel", traceparent, step },
      );
    const job = await this.#once({ jobs, lines, isOpen: true }, (identity) =>
      this.#uploads.sendWith(
        bundle,
        options.signal,
        () => whenThereIsRoom(options.signal, () => open(identity)),
        bundle,
      ),
    );
    if (job.skipped) throw new Skipped(job);
    // A job whose dependency failed is cancelled from the start and accepts no inputs.
    if (job.state === "cancelled") throw this.#cancelled(job);
    if (!this.#isClaimed(job)) onJob?.(job);
    this.#pollLater(job);
    return job;
  }

  #once<Job extends Receipt>(
    { jobs, ...inputs }: Pick<DetachedSubmit, "lines" | "isOpen"> & { jobs: ReadonlySet<string> },
    send: (identity: SubmitIdentity) => Promise<Job>,
  ): Promise<Job | EarlierJob> {
    const { mayBeRepeat, step, options } = this.#plan;
    const sendAs = (identity: SubmitIdentity) => this.#submitted(() => send(identity));
    if (!mayBeRepeat) return sendAs({ step, key: options.key });
    const submit = { spec: this.#head(jobs, {}).spec, ...inputs, signal: options.signal };
    return import("./detached-by-command.ts").then(({ submitOnce }) =>
      submitOnce(this.#client, submit, sendAs),
    );
  }

  /**
   * A `key_reused` error does not show the variables of the existing job, so the last resort is to resubmit with the
   * variables that 0.8.0 would have sent.
   */
  async #submitted<Job>(send: () => Promise<Job>): Promise<Job> {
    try {
      return await this.#repacked(send);
    } catch (error) {
      const { declare } = this.#plan;
      if (declare && error instanceof SkeinError && error.code === "unknown_task")
        return declare().then(send);
      const earlier = withoutCpuMentions(this.#packedBefore ?? this.#plan.spec, error);
      if (!earlier) throw error;
      this.#packedBefore = earlier;
      return send();
    }
  }

  /** If the key's job has the same code in another bundle, archive or recipe, resubmits with that one. */
  async #repacked<Job>(send: () => Promise<Job>): Promise<Job> {
    try {
      return await send();
    } catch (error) {
      const { spec } = this.#plan;
      const code = await this.#sameCodeIn(error);
      const environment = withEarlierRecipes(spec.environment, error);
      if (!code && !environment) throw error;
      this.#packedBefore = { ...spec, ...(code && { code }), ...(environment && { environment }) };
      return send();
    }
  }

  async #sameCodeIn(refusal: unknown): Promise<JobSpecInput["code"] | undefined> {
    const { code } = this.#plan.spec;
    if (code.kind === "function") {
      const [bytes] = this.#plan.bundle.values();
      const bundle = bytes && (await packedBefore(this.#client, refusal, bytes, this.#call()));
      return bundle === undefined ? undefined : { kind: "function", bundle };
    }
    const files = refusal instanceof SkeinError ? refusal.details.files : undefined;
    if (!files || !code.files) return undefined;
    const own = code.files.map((file) => ({ ...file, encoding: file.encoding ?? "bytes" }));
    const { areSameFiles } = await import("./same-files.ts");
    const areSame = await areSameFiles(this.#client, [files, own], this.#call());
    return areSame ? { ...code, files: [...files] } : undefined;
  }

  /** Schedules the next poll of the open job. */
  #pollLater(job: SubmittedView): void {
    const { clock = systemClock } = this.#plan;
    this.#stopPolling = clock.after(pollMs, () => void this.#poll(job));
  }

  async #poll(job: SubmittedView): Promise<void> {
    let isPolling = true;
    this.#stopPolling = () => (isPolling = false);
    // A failed poll says nothing about the job, so keep polling.
    const now = await this.#client.job(job.id, this.#call()).catch(() => job);
    if (!isPolling) return;
    if (now.state === "cancelled") return this.#failed.abort(this.#cancelled(now));
    // With a key, another program may have completed the job. Sending the parts will show whether it matches.
    const mayBeWhole = this.#plan.options.key !== undefined || this.#isClaimed(job);
    if (now.open || mayBeWhole) return this.#pollLater(job);
    const message = `Job ${job.id} was closed before all its inputs were sent.`;
    this.#failed.abort(new SkeinError("job_closed", message));
  }

  async #send(part: InputPart, position: PartPosition): Promise<void> {
    const job = await this.#opening;
    if (!job) return;
    try {
      await this.#put(job, part, position);
    } catch (error) {
      throw await this.#explained(job, error);
    }
  }

  async #put(
    job: JobView,
    part: InputPart,
    { number, first, before }: PartPosition,
  ): Promise<void> {
    const { signal } = this.#plan.options;
    if (part.payloads.size > 0) await this.#uploads.put(part.payloads, signal);
    const put = () =>
      whenThereIsRoom(signal, () =>
        this.#client.part(job.id, number, part.body, {
          ...this.#call(),
          payloads: [...part.payloads.keys()],
          first,
        }),
      );
    try {
      await this.#uploads.sendWith(part.payloads, signal, put);
    } catch (error) {
      const early = error instanceof SkeinError && error.code === "part_gap";
      if (!early) throw error;
      await before;
      this.failed.throwIfAborted();
      await this.#uploads.sendWith(part.payloads, signal, put);
    }
  }

  /** Without a user key, an existing job is our own: the response to the first try was lost. */
  #wasThere(job: Receipt): boolean {
    return this.#plan.options.key !== undefined && job.isNew === false;
  }

  #isClaimed(job: SubmittedView): boolean {
    return this.#plan.mayBeClaimed === true && job.isNew === false;
  }

  #cancelled(job: Receipt | JobView): SkeinError {
    const { id } = job;
    const { key } = this.#plan.options;
    const which = key === undefined ? "" : `, which has the key ${JSON.stringify(key)},`;
    const message = `Job ${id}${which} was cancelled.`;
    if ("incomplete" in job)
      return new SkeinError("conflict", message, { hint: incompleteJob("conflict", job).hint });
    return new SkeinError("conflict", message, {
      hint: `\`skein job retry ${id} --force\`, or \`skein.job("${id}").retry({ force: true })\`, reruns the tasks that did not succeed, and \`results({ whole: true })\` on the new job returns all results. Use a new key to submit everything again.`,
    });
  }

  /** Translates a refusal of inputs into an error that makes sense to the caller of `map`. */
  async #explained(job: SubmittedView, error: unknown): Promise<unknown> {
    if (!(error instanceof SkeinError && refusals.has(error.code))) return error;
    const now = await this.#client.job(job.id, this.#call()).catch(() => job);
    if (now.state === "cancelled") return this.#cancelled(now);
    if (this.#wasThere(job)) return this.#keyReused(job, error);
    return now.incomplete && error.code === "job_closed" ? incompleteJob(error.code, now) : error;
  }

  #keyReused({ id }: JobView, cause?: unknown): SkeinError {
    const key = JSON.stringify(this.#plan.options.key);
    const message = `The key ${key} already belongs to job ${id}, which has different or fewer inputs.`;
    return new SkeinError("key_reused", message, { cause });
  }

  #head(
    jobs: ReadonlySet<string>,
    more: { key?: string | undefined; open?: boolean; payloads?: string[] },
  ) {
    const spec = this.#packedBefore ?? this.#plan.spec;
    const after = this.#dependencies(jobs);
    // JSON omits the fields that are undefined.
    return {
      spec: after.length > 0 ? { ...spec, after } : spec,
      key: more.key,
      open: more.open,
      outlive: this.#plan.options.detached || undefined,
      inheritsTenant: this.#plan.options.tenant === null ? (false as const) : undefined,
      payloads: more.payloads?.length ? more.payloads : undefined,
    };
  }

  #dependencies(jobs: ReadonlySet<string>): Dependency[] {
    const { options, dependencies } = this.#plan;
    if (jobs.size === 0 && dependencies.length === 0 && !options.after) return [];
    const paired = new Set(dependencies.map(({ job }) => job));
    const named = [...jobs].filter((job) => !paired.has(job));
    return allDependencies(options, [
      ...named.map((job) => ({ job, mode: "all" as const })),
      ...dependencies,
    ]);
  }

  /** A job's dependencies are fixed when it is opened, so later inputs cannot add any. */
  #checkKnown(jobs: ReadonlySet<string>): void {
    const named = new Set([
      ...this.#known,
      ...this.#plan.dependencies.map(({ job }) => job),
      ...allDependencies(this.#plan.options, []).map(({ job }) => job),
    ]);
    for (const job of jobs) {
      // `after` may name the job by a prefix.
      if (named.has(job) || [...named].some((one) => job.startsWith(one))) continue;
      throw new SkeinError(
        "bad_input",
        `An input refers to job ${job}'s outputs, but dependencies cannot be added after the job is created.`,
        {
          hint: "For a large map, list every job that the inputs refer to in `after`.",
        },
      );
    }
  }

  #call() {
    return { signal: this.#plan.options.signal };
  }
}

/**
 * Retries until there is room or the signal is aborted, so that a full queue or cluster slows a map down instead
 * of failing it. The client's own 30 s of retries suit an interactive call, but not a million inputs.
 */
export async function whenThereIsRoom<T>(
  signal: AbortSignal | undefined,
  send: () => Promise<T>,
): Promise<T> {
  for (;;) {
    try {
      return await send();
    } catch (error) {
      if (!(error instanceof SkeinError && lacksRoom(error))) throw error;
      await setTimeout((error.details.retryAfter ?? 1) * 1_000, undefined, signal && { signal });
    }
  }
}
