// Starts slot processes and owns what they share: code, logs, the memory watch, and folders.

import { realpathSync } from "node:fs";
import { copyFile, link, mkdir, realpath, rename } from "node:fs/promises";
import { extname, join } from "node:path";
import { containerMemory } from "../../../lib/capacity.ts";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import type { JobId, PayloadHash, TaskNumber } from "../../../protocol/ids.ts";
import type { JobDescriptor } from "../../../protocol/messages.ts";
import type { StdinPiece } from "../../../protocol/model.ts";
import type { Executor, Slot, SlotHandlers } from "../executor.ts";
import { lacksOpenFiles } from "../../open-files.ts";
import { AttemptLogs } from "../../logs/attempt-logs.ts";
import { readLog, type LogFilePart, type LogQuery } from "../../logs/log-reader.ts";
import { LogRetention } from "../../logs/log-retention.ts";
import type { OpenTaskFiles } from "../../payloads/task-files.ts";
import { LocalInputs } from "./local-inputs.ts";
import { MemoryWatch, type ReadContainer } from "./memory-watch.ts";
import { PausingClock } from "./pausing-clock.ts";
import { ProcessLink } from "./process-link.ts";
import { ProcessSlot } from "./process-slot.ts";
import { lowerPriority } from "../common/priority.ts";
import { RealPipes } from "../common/real-pipes.ts";
import type { SandboxOptions } from "./sandbox.ts";
import { SharedSlot } from "./shared-slot.ts";
import { killLeftovers } from "./slot-folder.ts";
import type { ForgetResults, IssueTaskToken, OnUnstored } from "./slot-support.ts";
import type { SlotSupport, StoreResult } from "./slot-support.ts";
import type { SlotCode } from "../common/wire.ts";
import { UseWatch } from "./use-watch.ts";
import type { SteppingSlots } from "../executor.ts";

const recycleAfterDefault = 100_000;
/** Very short tasks reach that count every second. Without a minimum age, restarting slots would dominate the CPU. */
const recycleAgeMsDefault = 600_000;
const closeMs = 10_000;
const noPipes = "failed to create pipes, so tasks cannot open /dev/stdout; is `mkfifo` installed?";
const noTaskTokens = "failed to open a loopback port, so commands get no SKEIN_URL";

export interface ExecutorOptions {
  readonly dataDir: string;
  readonly workerId: string;
  /** Returns a bundle's file, fetching it if needed. Rejects if it is unavailable. */
  readonly bundlePath: (hash: PayloadHash) => Promise<string>;
  /** Concatenates stored payloads into a file. Rejects if one is unavailable. */
  readonly fetchPieces?: (pieces: readonly StdinPiece[], file: string) => Promise<void>;
  readonly storeResult: StoreResult;
  readonly forgetResults?: ForgetResults;
  readonly onUnstored?: OnUnstored;
  readonly onFollowUps?: SlotSupport["onFollowUps"];
  readonly openFiles?: OpenTaskFiles;
  readonly issueTaskToken?: IssueTaskToken;
  readonly openTaskTokens?: SlotSupport["openTaskTokens"];
  readonly log: Log;
  readonly clock?: Clock;
  /** The time by which logs expire (T4). Without it, only their size limits them. */
  readonly retentionClock?: Pick<Clock, "wall">;
  readonly sandbox?: SandboxOptions | undefined;
  readonly devices?: SlotSupport["devices"];
  readonly app?: SlotSupport["app"];
  readonly environmentOf?: SlotSupport["environmentOf"];
  /** Whether the worker is draining. Tasks hit by the same signal are then not at fault. */
  readonly isLeaving?: () => boolean;
  readonly graceMs?: SlotSupport["graceMs"];
  /** The default reads the worker's cgroup. */
  readonly container?: ReadContainer;
  /** Attempts after which a slot is replaced. */
  readonly recycleAfter?: number;
  /** The minimum age at which `recycleAfter` applies to a slot. */
  readonly recycleAgeMs?: number;
}

type ExecutorSlot = ProcessSlot | SharedSlot<ProcessLink>;
type Waits = (job: JobId, task: TaskNumber, attempt: number) => boolean;

export interface SlotExecutor extends Executor, SteppingSlots {
  readonly logs: AttemptLogs;
  /** The facilities that task slots share with replica slots. */
  readonly support: SlotSupport;
  /** Starts a slot that builds a layer. `own` overrides parts of `support` for this slot. */
  startBuild(job: JobDescriptor, handlers: SlotHandlers, own: Partial<SlotSupport>): Slot;
  /** Lowers the CPU priority of all current and future task slots (V11). */
  yieldToReplicas(): void;
  /** Kills processes left by a predecessor in this data directory. Call it before the first `start`. */
  killLeftovers(): number;
  /** Deletes the unpacked folders and copied inputs that no task is using. */
  removeIdleInputs(): Promise<void>;
  /**
   * Streams a log to `onPart`, awaiting each call, and returns a cancel function. `waits` returns whether an
   * attempt is still waiting for a slot.
   */
  readLog(
    query: LogQuery,
    onPart: (part: LogFilePart) => void | Promise<void>,
    waits?: Waits,
  ): () => void;
  /** Stops all slots by force and waits until they are gone and their output is written. */
  close(): Promise<void>;
}

export function createExecutor(options: ExecutorOptions): SlotExecutor {
  return new ProcessExecutor(options);
}

class ProcessExecutor implements SlotExecutor {
  readonly #options: ExecutorOptions;
  readonly #support: SlotSupport;
  readonly #slots = new Set<ExecutorSlot>();
  readonly #files = new Map<PayloadHash, Promise<string>>();
  readonly #retention: LogRetention;
  #onEmpty: (() => void) | undefined;
  #yields = false;

  constructor(options: ExecutorOptions) {
    const { workerId, log, storeResult, sandbox } = options;
    // The sandbox may hide a symlink in the data directory's path, so a sandboxed slot is given resolved paths.
    const dataDir = sandbox ? realpathSync(options.dataDir) : options.dataDir;
    const { forgetResults = () => {}, onUnstored = () => {} } = options;
    const clock = options.clock ?? systemClock;
    this.#options = options;
    this.#support = {
      dataDir,
      workerId,
      clock,
      log,
      storeResult,
      forgetResults,
      onUnstored,
      onFollowUps: options.onFollowUps ?? (() => {}),
      sandbox,
      app: options.app,
      devices: options.devices,
      environmentOf: options.environmentOf ?? (() => undefined),
      openFiles: options.openFiles ?? noFiles,
      issueTaskToken: options.issueTaskToken ?? (async () => ({})),
      openTaskTokens: async () =>
        options.openTaskTokens?.().catch((error: unknown) => {
          log.warn(noTaskTokens, { error });
          return undefined;
        }),
      inputs: new LocalInputs({ dataDir, isSandboxed: sandbox !== undefined, clock, log }),
      logs: new AttemptLogs({ dataDir, log }),
      memory: new MemoryWatch(clock, log, options.container ?? containerMemory()),
      use: new UseWatch(clock),
      pipes: new RealPipes((error) => log.warn(noPipes, { error })),
      recycleAfter: options.recycleAfter ?? recycleAfterDefault,
      recycleAgeMs: options.recycleAgeMs ?? recycleAgeMsDefault,
      isLeaving: options.isLeaving ?? (() => false),
      graceMs: options.graceMs,
      codeOf: (job, folder) => this.#codeOf(job, folder),
    };
    const { retentionClock } = options;
    this.#retention = new LogRetention({ logs: this.logs, clock, retentionClock, log });
  }

  get logs(): AttemptLogs {
    return this.#support.logs;
  }

  get support(): SlotSupport {
    return this.#support;
  }

  yieldToReplicas(): void {
    if (this.#yields) return;
    this.#yields = true;
    for (const slot of this.#slots) this.#lower(slot);
  }

  #lower(slot: ExecutorSlot | undefined): void {
    const pid = this.#yields && slot ? processOf(slot).livePid : undefined;
    if (pid !== undefined) lowerPriority(pid);
  }

  start(job: JobDescriptor, id: number, handlers: SlotHandlers): Slot {
    return this.#start(job, id, handlers, this.#support);
  }

  startBuild(job: JobDescriptor, handlers: SlotHandlers, own: Partial<SlotSupport>): Slot {
    return this.#start(job, 0, handlers, { ...this.#support, ...own });
  }

  #start(job: JobDescriptor, id: number, handlers: SlotHandlers, support: SlotSupport): Slot {
    let slot: ExecutorSlot | undefined;
    // Linux keeps a priority per thread, so lower it once the slot has started all its threads, but before any task
    // runs.
    const onReady = () => {
      this.#lower(slot);
      handlers.onReady();
    };
    const onExit = (reason: string) => {
      if (slot) this.#slots.delete(slot);
      handlers.onExit(reason);
      if (this.#slots.size === 0) this.#onEmpty?.();
    };
    const clock = new PausingClock(support.clock);
    const onInspector = (isOpen: boolean) => {
      clock.heard(isOpen);
      handlers.onInspector?.(isOpen);
    };
    try {
      const own = { ...handlers, onReady, onExit, onInspector };
      const timed = { ...support, clock };
      slot =
        job.perSlot === undefined
          ? new ProcessSlot(job, id, own, timed)
          : new SharedSlot(id, own, clock, (linked) => new ProcessLink(job, id, timed, linked));
      this.#slots.add(slot);
      return slot;
    } catch (error) {
      // No process is running. The agent learns of the failure through the usual `onExit`.
      const reason = `the slot could not be started: ${(error as Error).message}`;
      const remedy = lacksOpenFiles(reason)
        ? "raise the limit on open files (ulimit -n), or lower --slots-max"
        : "check the data directory";
      this.#options.log.error(`failed to start a slot; ${remedy}`, { error });
      return deadSlot(id, handlers, reason);
    }
  }

  removeIdleInputs(): Promise<void> {
    return this.#support.inputs.removeIdle();
  }

  killLeftovers(): number {
    return killLeftovers(this.#options.dataDir, this.#options.log);
  }

  readLog(
    query: LogQuery,
    onPart: (part: LogFilePart) => void | Promise<void>,
    waits: Waits = () => false,
  ): () => void {
    const isHeld: Waits = (job, task, attempt) => {
      for (const slot of this.#slots) if (slot.has(job, task, attempt)) return true;
      return waits(job, task, attempt);
    };
    return readLog(query, onPart, { logs: this.#support.logs, isHeld });
  }

  handOver(on: boolean): void {
    for (const slot of this.#slots) slot.handOver(on);
  }

  get owesFollowUps(): boolean {
    return [...this.#slots].some(({ owesFollowUps }) => owesFollowUps);
  }

  get isAppStopping(): boolean {
    return [...this.#slots].some((slot) => processOf(slot).isAppStopping);
  }

  async close(): Promise<void> {
    this.#retention.stop();
    this.#support.use.stop();
    const empty = new Promise<void>((resolve) => {
      this.#onEmpty = resolve;
      setTimeout(resolve, closeMs).unref();
    });
    for (const slot of this.#slots) slot.stop(true);
    if (this.#slots.size > 0) await empty;
    this.#support.pipes.close();
    await this.#support.inputs.close();
    await this.#support.logs.close();
  }

  async #codeOf({ code }: JobDescriptor, folder: string): Promise<SlotCode> {
    if (code.kind === "command") {
      const { pieces, ...command } = code;
      if (!pieces) return command;
      const stdinFile = join(folder, "stdin");
      await this.#options.fetchPieces?.(pieces, stdinFile);
      return { ...command, stdinFile };
    }
    if (code.kind === "app") {
      const app = this.#options.app?.();
      if (!app) throw new Error(`this worker does not run the app ${code.app}`);
      return { kind: "function", file: app.order.file };
    }
    // The slot has this task built in.
    if (code.kind === "webhook") return { kind: "function", file: "" };
    const { bundle } = code;
    let file = this.#files.get(bundle);
    if (!file) {
      file = this.#moduleFile(bundle);
      this.#files.set(bundle, file);
      // Share only the pending lookup. A failure must be retried, and the file may be evicted later.
      file.then(
        () => this.#files.delete(bundle),
        () => this.#files.delete(bundle),
      );
    }
    const path = await file;
    return { kind: "function", file: this.#options.sandbox ? await realpath(path) : path };
  }

  /** Node picks the module format by file extension, and a payload file has none. */
  async #moduleFile(bundle: PayloadHash): Promise<string> {
    const file = await this.#options.bundlePath(bundle);
    if ([".js", ".mjs", ".cjs"].includes(extname(file))) return file;
    const folder = join(this.#options.dataDir, "modules");
    const module = join(folder, `${bundle}.mjs`);
    await mkdir(folder, { recursive: true });
    try {
      await link(file, module);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "EEXIST") return module;
      // The file is on another file system, so copy it atomically.
      const temp = `${module}.${process.pid}`;
      await copyFile(file, temp);
      await rename(temp, module);
    }
    return module;
  }
}

function processOf(slot: ExecutorSlot): ProcessSlot | ProcessLink {
  return slot instanceof ProcessSlot ? slot : slot.link;
}

function noFiles(): never {
  throw new Error("this executor was created without access to stored files");
}

export function deadSlot(id: number, handlers: SlotHandlers, reason: string): Slot {
  queueMicrotask(() => handlers.onExit(reason));
  return {
    id,
    pid: undefined,
    give: (attempts) => queueMicrotask(() => handlers.onDropped(attempts)),
    drop: () => queueMicrotask(() => handlers.onDropped([])),
    cancel: () => {},
    stop: () => {},
  };
}
