// A worker that outlives its journal. When an older copy of the cluster's data is put back, the worker knows more than
// the journal contains: what it runs, and what it has to report, may stand under the numbers of other jobs. So this
// life ends, its outcomes are set aside, and another one begins: in the same process, with a new incarnation.

import { mkdir, rename } from "node:fs/promises";
import { basename, join } from "node:path";
import type { Log } from "../lib/log.ts";
import type { WorkerInfo } from "../protocol/model.ts";
import type { Agent } from "./agent.ts";

export interface WorkerExit {
  /** 0 when it was drained or told to end; else that of the error table. */
  readonly code: number;
  readonly reason: string;
}

export interface RunningWorker extends AsyncDisposable {
  readonly info: WorkerInfo;
  readonly agent: Agent;
  /** Settles once, when nothing of this worker is left. */
  readonly closed: Promise<WorkerExit>;
  /** Takes nothing new, gives back what has not started, ends when the rest has. 0: no deadline. */
  drain(deadlineMs?: number): void;
  /** Ends now: what runs is killed and starts elsewhere. */
  stop(): void;
}

/** What of it belongs to the journal that it knew. */
export interface Life extends RunningWorker {
  /** It ended so that another one begins. */
  readonly beginsAnew: boolean;
}

export interface LivesOptions {
  readonly log: Log;
  /** Files and folders that hold outcomes. */
  readonly outcomes: readonly string[];
  /** Where they are set aside. */
  readonly asideDir: string;
  readonly begin: () => Promise<Life>;
  /** Released at the very end. */
  readonly lock: AsyncDisposable;
}

export class Lives implements RunningWorker {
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

  drain(deadlineMs?: number): void {
    this.#isLeaving = true;
    this.#life.drain(deadlineMs);
  }

  stop(): void {
    this.#isLeaving = true;
    this.#life.stop();
  }

  async #live(): Promise<WorkerExit> {
    try {
      for (;;) {
        const exit = await this.#life.closed;
        if (!this.#life.beginsAnew) return exit;
        await setAside(this.#o);
        if (this.#isLeaving) return exit;
        this.#life = await this.#o.begin();
        if (this.#isLeaving) this.#life.stop(); // it was told so while this life began
      }
    } catch (error) {
      this.#o.log.error("the worker could not begin anew", { error });
      return { code: 1, reason: `it could not begin anew: ${String(error)}` };
    } finally {
      await this.#o.lock[Symbol.asyncDispose]();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.stop();
    await this.closed;
  }
}

/** They are moved, never deleted: a person may still want them. */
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
  log.info("outcomes that the cluster does not know were set aside", { folder });
}
