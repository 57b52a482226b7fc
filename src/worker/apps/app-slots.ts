// Starts the slots of a worker's app, and replaces its version when the files change (W14).
//
// - A slot runs attempts only if the files were those of the announced version before and after it loaded them.
// - All slots of the old version have exited before the new one is loaded. The worker is ailing meanwhile, so it gives
//   back what has not started. Replicas and the running attempts of other jobs go on.
// - A module that cannot be loaded fails no attempt. The worker stays ailing and tries again.

import type { CancelTimer, Clock } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import { limits } from "../../protocol/limits.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import type { Manifest } from "../../protocol/model.ts";
import type { AppOffer, Executor, Slot, SlotHandlers } from "../slots/executor.ts";
import { deadSlot } from "../slots/parent/process-executor.ts";
import type { AppLaunch } from "../slots/shared/app-launch.ts";
import type { AppLoader, FailedApp, LoadedApp } from "./app-loader.ts";

export interface AppSlotsOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly executor: Executor;
  readonly loader: Pick<AppLoader, "load">;
  readonly first: LoadedApp;
  readonly watch: boolean;
  /** How long running attempts may delay a new version. */
  readonly drainMs: number;
  /** Called when `ailing` has changed. */
  readonly onAiling: () => void;
  /** Called when `manifest` has changed, and before the worker takes work again. */
  readonly onVersion: () => void;
}

const lookMs = 200;
const retryMs = { first: 1_000, max: 10_000 };
const ailmentCharsMax = 300;

export class AppSlots implements Executor, AppOffer {
  readonly #o: AppSlotsOptions;
  readonly #slots = new Set<Slot>();
  readonly #ending = new AbortController();
  #app: LoadedApp;
  #names: ReadonlySet<string>;
  #ailing: string | undefined;
  #renewing: Promise<void> | undefined;
  #watchTimer: CancelTimer | undefined;
  /** Ends the current wait of `#renew`. */
  #wake: (() => void) | undefined;

  constructor(options: AppSlotsOptions) {
    this.#o = options;
    this.#app = options.first;
    this.#names = namesOf(options.first);
    if (options.watch) this.#watch();
  }

  get manifest(): Manifest {
    return this.#app.manifest;
  }

  get launch(): AppLaunch {
    return this.#app.launch;
  }

  /** Why the worker takes no work now, or undefined if it does. */
  get ailing(): string | undefined {
    return this.#ailing;
  }

  offers(task: string): boolean {
    return this.#names.has(task);
  }

  start(job: JobDescriptor, id: number, handlers: SlotHandlers): Slot {
    const { executor, clock } = this.#o;
    if (job.code.kind !== "app") return executor.start(job, id, handlers);
    const { files } = this.#app;
    if (this.#ailing !== undefined || !files.areSame()) {
      this.#renewSoon();
      return deadSlot(id, handlers, "the files of the app have changed");
    }
    const { writes } = files;
    let isLoaded = false;
    const slot = executor.start(job, id, {
      ...handlers,
      onReady: () => {
        cancelTimeout();
        isLoaded = files.areSame() && files.writes === writes;
        if (isLoaded) handlers.onReady();
        else slot.stop(true);
      },
      onExit: (reason) => {
        cancelTimeout();
        this.#slots.delete(slot);
        handlers.onExit(reason);
        if (!isLoaded) this.#renewSoon();
        if (this.#slots.size === 0) this.#wake?.();
      },
    });
    const cancelTimeout = clock.after(limits.appLoadMs, () => slot.stop(true));
    this.#slots.add(slot);
    return slot;
  }

  /** Resolves when no load is under way. The executor stops the slots. */
  async close(): Promise<void> {
    this.#ending.abort();
    this.#watchTimer?.();
    this.#wake?.();
    await this.#renewing;
  }

  #watch(): void {
    this.#watchTimer = this.#o.clock.after(lookMs, () => {
      if (!this.#renewing && !this.#app.files.areSame()) this.#renewSoon();
      this.#watch();
    });
  }

  /** The agent may be in the middle of a dispatch, so nothing happens before this returns. */
  #renewSoon(): void {
    this.#renewing ??= Promise.resolve()
      .then(() => this.#renew())
      .finally(() => (this.#renewing = undefined));
  }

  /** With the same files and manifest, the slots that have loaded the module stay. */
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
    this.#app = next;
    this.#names = namesOf(next);
    if (isNew) this.#o.onVersion();
    if (this.#ailing !== undefined) this.#o.log.info("the app was loaded again", { app, version });
    this.#ail(undefined);
  }

  async #drain(): Promise<void> {
    if (this.#ailing === undefined) this.#ail(`it is reloading the app ${this.manifest.app}`);
    const isEmpty = () => this.#slots.size === 0;
    for (const slot of this.#slots) slot.stop(false);
    // A parent may wait for a child that only this worker can run.
    await this.#until(isEmpty, this.#o.drainMs);
    for (const slot of this.#slots) slot.stop(true);
    await this.#until(isEmpty, Infinity);
  }

  #sayFailed({ error: { message, hint } }: FailedApp): void {
    const [line = ""] = message.split("\n", 1);
    const ailing = `it cannot load the app ${this.manifest.app}: ${line.replace(/\.$/, "")}`;
    const short = ailing.slice(0, ailmentCharsMax);
    if (short === this.#ailing) return;
    const text = "the app cannot be loaded, so this worker starts no tasks until it can";
    this.#o.log.error(text, { reason: message, hint });
    this.#ail(short);
  }

  #ail(why: string | undefined): void {
    if (why === this.#ailing) return;
    this.#ailing = why;
    this.#o.onAiling();
  }

  async #until(isDone: () => boolean, ms: number): Promise<void> {
    const { clock } = this.#o;
    const end = clock.now() + ms;
    while (!this.#ending.signal.aborted && !isDone() && clock.now() < end) {
      let cancel: CancelTimer | undefined;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        cancel = clock.after(lookMs, resolve);
      });
      cancel?.();
    }
  }
}

function namesOf({ manifest }: LoadedApp): ReadonlySet<string> {
  return new Set(manifest.tasks.map(({ name }) => name));
}
