// Restarts a worker in place after the cluster is restored from an older copy of its data.
//
// The worker then knows more than the journal does, and its job numbers may now belong to other jobs. So the
// current incarnation ends, its outcomes are set aside, and a new one starts in the same process.

import { mkdir, rename } from "node:fs/promises";
import { basename, join } from "node:path";
import type { Log } from "../lib/log.ts";
import { errorKinds, isErrorCode } from "../protocol/errors.ts";
import type { WorkerInfo } from "../protocol/model/workers.ts";
import type { Agent } from "./agent/agent.ts";
import type { SessionRefusal } from "./sessions/session.ts";

export interface WorkerExit {
  /** 0 if the worker was drained or stopped, otherwise the exit code from the error table. */
  readonly code: number;
  readonly reason: string;
}

export function exitOf({ code, message, hint }: SessionRefusal): WorkerExit {
  const isKnown = isErrorCode(code);
  const advice = hint ?? (isKnown ? errorKinds[code].hint : "");
  const reason = `${code}: ${message.replace(/\.$/, "")}. ${advice}`;
  return { code: isKnown ? errorKinds[code].exit : 1, reason: reason.trimEnd() };
}

export interface RunningWorker extends AsyncDisposable {
  readonly info: WorkerInfo;
  readonly agent: Agent;
  /** Resolves when the worker has shut down completely. */
  readonly closed: Promise<WorkerExit>;
  /** Returns unstarted attempts and exits once the rest have finished and its blobs are copied. 0 means no deadline. */
  drain(deadlineMs?: number, reason?: string, options?: { leavesBlobs?: boolean }): void;
  /** Exits now. Running attempts are killed and restart elsewhere. */
  stop(): void;
}

/** One incarnation of a worker. */
export interface Life extends RunningWorker {
  /** This incarnation ended so that a new one can start. */
  readonly restarts: boolean;
}

export interface LivesOptions {
  readonly log: Log;
  /** Files and folders that hold outcomes. */
  readonly outcomes: readonly string[];
  /** The directory that those files are moved to. */
  readonly asideDir: string;
  readonly begin: () => Promise<Life>;
  /** Released at the very end. */
  readonly lock: AsyncDisposable;
}

export class Incarnations implements RunningWorker {
  readonly closed: Promise<WorkerExit>;
  readonly #o: LivesOptions;
  #life: Life;
  #isLeaving = false;

  constructor(first: Life, options: LivesOptions) {
    this.#o = options;
    this.#life = first;
    this.closed = this.#live();
  }

  get info(): WorkerInfo {
    return this.#life.info;
  }

  get agent(): Agent {
    return this.#life.agent;
  }

  drain(...request: Parameters<Life["drain"]>): void {
    this.#isLeaving = true;
    this.#life.drain(...request);
  }

  stop(): void {
    this.#isLeaving = true;
    this.#life.stop();
  }

  async #live(): Promise<WorkerExit> {
    try {
      for (;;) {
        const exit = await this.#life.closed;
        if (!this.#life.restarts) return exit;
        await setAside(this.#o);
        if (this.#isLeaving) return exit;
        this.#life = await this.#o.begin();
        if (this.#isLeaving) this.#life.stop(); // drained or stopped during the restart
      }
    } catch (error) {
      this.#o.log.error("worker failed to restart", { error });
      return { code: 1, reason: `it could not restart: ${String(error)}` };
    } finally {
      await this.#o.lock[Symbol.asyncDispose]();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.stop();
    await this.closed;
  }
}

/** Moves the outcomes instead of deleting them, because an operator may still want them. */
async function setAside({ outcomes, asideDir, log }: LivesOptions): Promise<void> {
  const folder = join(asideDir, new Date().toISOString().replaceAll(":", "-"));
  await mkdir(folder, { recursive: true });
  for (const path of outcomes) {
    try {
      await rename(path, join(folder, basename(path)));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
  log.info("quarantined outcomes that are unknown to the cluster", { folder });
}
