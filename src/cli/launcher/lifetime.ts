// Decides when a master that a launcher has started exits, since no terminal or service manager owns it (M8).

import {
  copyFileSync,
  fstatSync,
  ftruncateSync,
  truncateSync,
  watch,
  type FSWatcher,
} from "node:fs";
import { systemClock } from "../../lib/clock.ts";
import { Deadline, restTickMs } from "../../lib/deadline.ts";
import type { Log } from "../../lib/log.ts";
import { isRunning, raise } from "../../lib/own-process.ts";
import { isWindows } from "../../lib/platform.ts";
import type { Installation } from "../../master/installation.ts";
import type { RunningMaster } from "../../master/running-master.ts";
import { limits } from "../../protocol/limits.ts";
import { logFile, readLaunched, recordFile } from "./launched.ts";

export interface Situation {
  /** How long no connection has been open. */
  readonly unusedMs: number;
  /** Set if a test has started the master. */
  readonly owner?: "running" | "exited" | undefined;
  /** Set from SIGTERM on. */
  readonly terminated?: { readonly sinceMs: number; readonly hasHosted: boolean } | undefined;
}

export interface LifetimeOptions {
  readonly dataDir: string;
  readonly owner?: number | undefined;
  readonly log: Log;
  /** Resolves on the first signal of any kind. */
  readonly asked: Promise<unknown>;
  readonly onInterrupt: (listener: () => void) => () => void;
}

/** The period of the checks while a test owns the master, and after SIGTERM. */
const pollMs = 200;
const stderr = 2;

export function reasonToExit({ unusedMs, owner, terminated }: Situation): string | undefined {
  // systemd signals the application and its master together. The master waits for hosted workers, which have no disk on
  // which to keep their outcomes.
  if (terminated && (!terminated.hasHosted || terminated.sinceMs >= limits.launchedLeaveMs)) {
    return "it received SIGTERM";
  }
  if (owner === "exited" && unusedMs > 0) return "the test that started it has exited";
  const idleMs = owner ? limits.launchedTestIdleMs : limits.launchedIdleMs;
  return unusedMs >= idleMs ? "it has no clients" : undefined;
}

export class Lifetime implements Disposable {
  readonly #options: LifetimeOptions;
  readonly #checks = new Deadline(systemClock, () => this.#check());
  readonly #record: FSWatcher | undefined;
  readonly #stopListening: () => void;
  /** This master's code, as its launcher has recorded it. */
  readonly installation: Installation | undefined;
  #isOver = false;
  #askedAt: number | undefined;
  #onCheck = () => {};

  constructor(options: LifetimeOptions) {
    this.#options = options;
    this.installation = readLaunched(options.dataDir)?.code;
    const checkSoon = () => this.#checks.within(0);
    this.#record = watchRecord(options.dataDir, checkSoon);
    this.#stopListening = options.onInterrupt(() => {
      this.#isOver = true;
      checkSoon();
    });
    void options.asked.then(() => {
      this.#askedAt = performance.now();
      this.#checks.within(pollMs);
    });
    this.#checks.within(pollMs);
  }

  /** Resolves when the master should stop. */
  async over(master: Pick<RunningMaster, "unusedMs" | "hasHostedWorkers">): Promise<void> {
    const { owner, log } = this.#options;
    for (; !this.#isOver; await new Promise<void>((resolve) => (this.#onCheck = resolve))) {
      const askedAt = this.#askedAt;
      const reason = reasonToExit({
        unusedMs: master.unusedMs(),
        owner: owner === undefined ? undefined : isRunning(owner) ? "running" : "exited",
        terminated:
          askedAt === undefined
            ? undefined
            : { sinceMs: performance.now() - askedAt, hasHosted: master.hasHostedWorkers() },
      });
      if (reason === undefined) continue;
      log.info("master stopping", { reason });
      break;
    }
    // A test may have deleted the folder just before it exited.
    this.#tendFolder();
  }

  /**
   * Deleting the folder is how a developer starts afresh, and how a test cleans up. A clean stop would write files,
   * either bringing the folder back or damaging that of a successor. Even `process.exit` closes the databases, which
   * removes their WAL files, and `rmSync` silently gives up when a file vanishes under it.
   */
  abandonFolder(): void {
    this.#options.log.warn("master stopping", { reason: "its folder was deleted or replaced" });
    raise("SIGKILL");
  }

  #check(): void {
    const isUrgent = this.#options.owner !== undefined || this.#askedAt !== undefined;
    this.#checks.byTick(isUrgent ? pollMs : restTickMs);
    this.#tendFolder();
    this.#onCheck();
  }

  #tendFolder(): void {
    const { dataDir } = this.#options;
    try {
      const record = readLaunched(dataDir);
      if (record?.stop === process.pid) this.#isOver = true;
      else if (record?.pid !== process.pid) this.abandonFolder();
      boundLog(stderr, logFile(dataDir));
    } catch {
      // The disk is full or failing, which the master reports itself. The next poll tries again.
    }
  }

  [Symbol.dispose](): void {
    this.#isOver = true;
    this.#checks.stop();
    this.#record?.close();
    this.#stopListening();
  }
}

/** Watches for the directory's deletion between polls, so that this master does not write into a successor's directory. */
function watchRecord(dataDir: string, onEvent: () => void): FSWatcher | undefined {
  try {
    return watch(recordFile(dataDir), onEvent).on("error", onEvent);
  } catch {
    return undefined; // The record is gone, or the system has no watches left. The checks continue.
  }
}

/** The file is copied and truncated instead of renamed, because it is stderr, where Node also reports a crash. */
export function boundLog(descriptor: number, file: string): void {
  if (fstatSync(descriptor).size < limits.launchedLogBytesMax) return;
  try {
    copyFileSync(file, `${file}.1`);
  } finally {
    // Windows does not truncate through a descriptor that was opened for appending.
    if (isWindows) truncateSync(file);
    else ftruncateSync(descriptor);
  }
}
