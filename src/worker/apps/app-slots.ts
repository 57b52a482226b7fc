// Starts the slots of a worker's app, and reloads the app when its files change (W14).
//
// Each slot loads the module from disk, where a deploy can replace it at any time. The slot could then run code other
// than the version that the worker has announced. The files are therefore checked both before and after a slot loads
// them, and the slot gets attempts only if both checks match that version.
//
// - All slots of the old version exit before the new one is loaded. The worker is unhealthy meanwhile, so it returns its
//   unstarted attempts. Replicas and the running attempts of other jobs keep running.
// - A module that fails to load does not fail any attempt. The worker stays unhealthy and retries. The exception is a
//   task whose own memory limit is too small for the module. It fails, because it would otherwise wait forever.
// - A module that enqueues at its top level is loaded once more when its version is registered, even if no job arrives.

import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { Deadline, restTickMs } from "../../lib/deadline.ts";
import type { Log } from "../../lib/log.ts";
import { limits } from "../../protocol/limits.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import type { Manifest } from "../../protocol/model/apps.ts";
import { endReason, endReasons, type TaskError } from "../../protocol/model.ts";
import { storedBit } from "../../protocol/outcome-block.ts";
import { trialJob } from "../health.ts";
import type { AppOffer, Executor, Slot, SlotHandlers, SlotOutcome } from "../slots/executor.ts";
import { PausingClock } from "../slots/parent/pausing-clock.ts";
import { deadSlot } from "../slots/parent/process-executor.ts";
import { appAttemptOf, type AppFailure, type AppLaunch } from "../slots/common/app-launch.ts";
import type { AppLoader, FailedApp, LoadedApp } from "./app-loader.ts";
import { failingSlot } from "./failing-slot.ts";
import { offeredNames } from "./task-policy.ts";

export interface AppSlotsOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly executor: Executor;
  readonly loader: Pick<AppLoader, "load">;
  readonly first: LoadedApp;
  readonly watch: boolean;
  /** How long running attempts may delay a new version. */
  readonly drainMs: number;
  /** Called when `unhealthyReason` has changed. */
  readonly onHealthChange: () => void;
  /** Called when `manifest` has changed, and before the worker takes work again. */
  readonly onVersion: () => void;
  /** Called when the worker takes work again, with the same version or a new one. */
  readonly onReload: (manifest: Manifest) => void;
  /** Replaces the warning about each failed attempt. */
  readonly onFailure?: ((failure: AppFailure) => void) | undefined;
  readonly onProcessExit?: () => void;
  readonly hasLeader?: () => boolean;
}

const pollMs = 200;
/** An editor saves a file in several steps. */
const settleMs = 100;
const retryMs = { first: 1_000, max: 10_000 };
const misfitsMax = 3;
const reasonCharsMax = 300;
const noAttempts = { onOutcomes() {}, onDropped() {}, onStarted() {}, onProgress() {} };

export class AppSlots implements Executor, AppOffer {
  readonly #o: AppSlotsOptions;
  readonly #slots = new Set<Slot>();
  readonly #ending = new AbortController();
  /** The consecutive load failures for each memory limit. The counts are reset whenever `unhealthyReason` changes. */
  readonly #misfits = new Map<number | undefined, { count: number; readonly reason: string }>();
  /** The versions that reloads have replaced, in the order in which they were first loaded. */
  readonly #pastVersions = new Set<string>();
  #app: LoadedApp;
  #names: ReadonlySet<string>;
  #unhealthyReason: string | undefined;
  #renewing: Promise<void> | undefined;
  /** The version for which `registered` has started a process. */
  #startedVersion: string | undefined;
  readonly #fileChecks: Deadline;
  #fileEvents: Disposable | undefined;
  /** Ends the current wait of `#renew`. */
  #wake: (() => void) | undefined;

  constructor(options: AppSlotsOptions) {
    this.#o = options;
    this.#app = options.first;
    this.#names = offeredNames(options.first.manifest.tasks);
    this.#fileChecks = new Deadline(options.clock, () => this.#checkFiles());
    this.#watch();
  }

  get manifest(): Manifest {
    return this.#app.manifest;
  }

  get launch(): AppLaunch {
    return this.#app.launch;
  }

  /** Why the worker takes no work now, or undefined if it does. */
  get unhealthyReason(): string | undefined {
    return this.#unhealthyReason;
  }

  offers(task: string): boolean {
    return this.#names.has(task);
  }

  start(job: JobDescriptor, id: number, handlers: SlotHandlers): Slot {
    if (job.code.kind !== "app") return this.#o.executor.start(job, id, handlers);
    if (this.#unhealthyReason !== undefined || !this.#app.files.areSame()) {
      this.#renewSoon();
      return deadSlot(id, handlers, "the app's files have changed");
    }
    const onExit = (reason: string): void => {
      this.#slots.delete(slot);
      handlers.onExit(reason);
      this.#o.onProcessExit?.();
      if (this.#slots.size === 0) this.#wake?.();
    };
    const onOutcomes: SlotHandlers["onOutcomes"] = (outcomes) => {
      for (const outcome of outcomes) this.#reportFailure(outcome);
      handlers.onOutcomes(outcomes);
    };
    const own = { ...handlers, onExit, onOutcomes };
    const tooSmall = this.#takeTooSmall(job);
    const slot =
      tooSmall === undefined ? this.#startChecked(job, id, own) : failingSlot(id, own, tooSmall);
    this.#slots.add(slot);
    return slot;
  }

  /** Prints failures, because operators watch the output of their app's workers for errors, as they do with servers. */
  #reportFailure({ given, code, value }: SlotOutcome): void {
    const reason = endReason(code & ~storedBit);
    if (!reason.charged && reason !== endReasons.slotDied && reason !== endReasons.evicted) return;
    const error = errorText(Buffer.from(value).toString("utf8"));
    const failure = { ...appAttemptOf(given), reason: reason.name, error };
    if (this.#o.onFailure) this.#o.onFailure(failure);
    else logFailure(this.#o.log, failure);
  }

  /** Call this when a leader has accepted the manifest. Only now can the enqueues of the top level take effect. */
  registered(): void {
    const { manifest, enqueuesOnLoad } = this.#app;
    if (!enqueuesOnLoad || this.#startedVersion === manifest.version) return;
    this.#startedVersion = manifest.version;
    let isLoaded = false;
    const slot = this.start({ ...trialJob, code: { kind: "app", app: manifest.app } }, 0, {
      ...noAttempts,
      onReady: () => {
        isLoaded = true;
        slot.stop(false);
      },
      onExit: (reason) => {
        if (isLoaded || this.#ending.signal.aborted) return;
        this.#startedVersion = undefined;
        this.#o.log.warn("failed to run the enqueues at the top level of the app", { reason });
      },
    });
  }

  #startChecked(job: JobDescriptor, id: number, handlers: SlotHandlers): Slot {
    const { files, enqueuesOnLoad } = this.#app;
    const { writes } = files;
    const memory = job.needs.amounts["memory"];
    const clock = new PausingClock(this.#o.clock);
    let isReady = false;
    const slot = this.#o.executor.start(job, id, {
      ...handlers,
      onInspector: clock.heard,
      onReady: () => {
        cancelTimeout();
        isReady = true;
        this.#misfits.delete(memory);
        if (files.areSame() && files.writes === writes) return handlers.onReady();
        slot.stop(true);
        this.#renewSoon();
      },
      onExit: (reason) => {
        cancelTimeout();
        handlers.onExit(reason);
        // Without a leader, an enqueue at the top level fails whatever the memory limit is.
        if (isReady || (enqueuesOnLoad && this.#o.hasLeader?.() === false)) return;
        this.#misfits.set(memory, { reason, count: (this.#misfits.get(memory)?.count ?? 0) + 1 });
        this.#renewSoon();
      },
    });
    const cancelTimeout = clock.after(limits.appLoadMs, () => slot.stop(true));
    return slot;
  }

  /**
   * Returns an error message if the module repeatedly fails to load within the job's memory limit. It also decrements
   * the failure count, so that the job's next slot tries to load the module again.
   */
  #takeTooSmall({ needs }: JobDescriptor): string | undefined {
    const memory = needs.amounts["memory"];
    const misfit = this.#misfits.get(memory);
    // A load that is under way may still show that the module is at fault.
    if (memory === undefined || !misfit || misfit.count < misfitsMax || this.#renewing)
      return undefined;
    misfit.count--;
    return `the app loads without a memory limit, but not within this task's limit. Raise needs.memory. Its slot exited: ${misfit.reason}`;
  }

  /** Resolves when no load is under way. The executor stops the slots. */
  async close(): Promise<void> {
    this.#ending.abort();
    this.#fileChecks.stop();
    this.#fileEvents?.[Symbol.dispose]();
    this.#wake?.();
    await this.#renewing;
  }

  /** Events only speed up the check, because some file systems send none. */
  #watch(): void {
    if (!this.#o.watch) return;
    this.#fileEvents?.[Symbol.dispose]();
    this.#fileEvents = this.#app.files.watch(() => this.#fileChecks.within(settleMs));
    this.#fileChecks.within(settleMs);
  }

  #checkFiles(): void {
    this.#fileChecks.byTick(restTickMs);
    if (!this.#renewing && !this.#app.files.areSame()) this.#renewSoon();
  }

  /** Schedules a reload. It is deferred to a microtask, because the agent may be in the middle of a dispatch. */
  #renewSoon(): void {
    this.#renewing ??= Promise.resolve()
      .then(() => this.#renew())
      .finally(() => (this.#renewing = undefined));
  }

  /** Reloads the app, retrying with backoff. Existing slots are kept if the files and manifest are unchanged. */
  async #renew(): Promise<void> {
    const { signal } = this.#ending;
    for (let waitMs = retryMs.first; !signal.aborted; waitMs = Math.min(retryMs.max, 2 * waitMs)) {
      if (!this.#app.files.areSame()) await this.#drain();
      const found = await this.#o.loader.load(signal);
      if (signal.aborted) return;
      if (found.kind === "loaded") return this.#adopt(found);
      this.#sayFailed(found);
      await this.#until(() => !found.files.areSame(), waitMs);
    }
  }

  async #adopt(next: LoadedApp): Promise<void> {
    const { app, version } = next.manifest;
    const isNew = app !== this.manifest.app || version !== this.manifest.version;
    if (isNew || !this.#app.files.areSame()) await this.#drain();
    if (this.#ending.signal.aborted) return;
    if (isNew) this.#warnIfOlder(version);
    this.#app = next;
    this.#watch();
    this.#names = offeredNames(next.manifest.tasks);
    if (isNew) this.#o.onVersion();
    if (this.#unhealthyReason === undefined) return;
    this.#setUnhealthyReason(undefined);
    this.#o.onReload(next.manifest);
  }

  /** Reverting an edit restores an earlier hash, which the cluster treats as a rollback (U11). */
  #warnIfOlder(version: string): void {
    const order = [...this.#pastVersions.add(this.manifest.version)];
    if (!order.slice(0, order.indexOf(this.manifest.version)).includes(version)) return;
    this.#o.log.warn(
      "reloaded an older version, so jobs with steps from a newer one wait for a minute or until your next edit",
      { version },
    );
  }

  async #drain(): Promise<void> {
    if (this.#unhealthyReason === undefined)
      this.#setUnhealthyReason(`it is reloading the app ${this.manifest.app}`);
    const isEmpty = () => this.#slots.size === 0;
    for (const slot of this.#slots) slot.stop(false);
    // This wait needs a deadline, because a parent may be waiting for a child that only this worker can run.
    await this.#until(isEmpty, this.#o.drainMs);
    for (const slot of this.#slots) {
      if (slot.stopAfterRecording) slot.stopAfterRecording();
      else slot.stop(true);
    }
    await this.#until(isEmpty, Infinity);
  }

  #sayFailed({ error: { message, hint } }: FailedApp): void {
    const [line = ""] = message.split("\n", 1);
    const unhealthyReason = `it cannot load the app ${this.manifest.app}: ${line.replace(/\.$/, "")}`;
    const short = unhealthyReason.slice(0, reasonCharsMax);
    if (short === this.#unhealthyReason) return;
    const text = "failed to load the app; not starting tasks until it loads";
    this.#o.log.error(text, { reason: message, hint });
    this.#setUnhealthyReason(short);
  }

  #setUnhealthyReason(why: string | undefined): void {
    if (why === this.#unhealthyReason) return;
    this.#unhealthyReason = why;
    this.#misfits.clear();
    this.#o.onHealthChange();
  }

  async #until(isDone: () => boolean, ms: number): Promise<void> {
    const { clock } = this.#o;
    const end = clock.now() + ms;
    while (!this.#ending.signal.aborted && !isDone() && clock.now() < end) {
      let cancel: CancelTimer | undefined;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        cancel = clock.after(pollMs, resolve);
      });
      cancel?.();
    }
  }
}

function logFailure(log: Log, { name, job, callerId, attempt, reason, error }: AppFailure): void {
  const caller = callerId === undefined ? {} : { callerId };
  log.warn("attempt failed", { task: name, job, ...caller, attempt, reason, error });
}

function errorText(json: string): string {
  try {
    const { name, message, stack }: TaskError = JSON.parse(json);
    return stack?.includes(message) ? stack : `${name}: ${message}\n${stack ?? ""}`.trimEnd();
  } catch {
    // A task can write to the pipe of its slot.
    return json;
  }
}
