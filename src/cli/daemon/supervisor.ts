// Restarts the processes of `skein up` when they die, so that a cluster can run unattended.
//
// - A drained worker has left on purpose and is not restarted.
// - The delay doubles with each failure, and resets once the process has run for a while.
// - If all masters or all workers keep failing, `up` reports it once and exits. A service manager can then
//   restart the whole cluster, and its log shows why.

import { delay } from "../../lib/abort.ts";
import { defer } from "../../sdk/deferred.ts";
import type { Child, Exit } from "./children.ts";

/** A master or worker, across restarts of its process. */
export interface Post {
  readonly kind: "master" | "worker";
  readonly id: string;
  readonly child: Child;
  /** Starts a new process with the same name, folder and address. */
  startAgain(): Child;
}

export interface RevivalOptions {
  /** Returns all masters and workers. */
  readonly posts: () => readonly Post[];
  /** `waitMs` is the delay before the restart, or undefined if there will be none. */
  readonly onEnd: (child: Child, exit: Exit, waitMs: number | undefined) => void;
  readonly onLeave: (child: Child) => void;
  readonly onBack: (post: Post) => void;
  /** Aborted when the cluster shuts down. */
  readonly signal: AbortSignal;
  readonly timing?: RevivalTiming;
}

export interface RevivalTiming {
  readonly firstMs: number;
  readonly maxMs: number;
  /** A process that has run this long counts as healthy. */
  readonly soundMs: number;
}

/** After this many consecutive failures, a process counts as unrecoverable. */
export const failuresMax = 5;
const usual: RevivalTiming = { firstMs: 500, maxMs: 60_000, soundMs: 60_000 };

interface Health {
  failures: number;
  /** Undefined while the process is down or starting. */
  readyAt: number | undefined;
}

export class Revival {
  /** Resolves when all masters or all workers are unrecoverable. */
  readonly lost: Promise<{ readonly kind: Post["kind"]; readonly exit: Exit }>;
  readonly #lost = defer<{ readonly kind: Post["kind"]; readonly exit: Exit }>();
  readonly #o: RevivalOptions;
  readonly #timing: RevivalTiming;
  readonly #health = new Map<Post, Health>();

  constructor(options: RevivalOptions) {
    this.#o = options;
    this.#timing = options.timing ?? usual;
    this.lost = this.#lost.promise;
  }

  /** Starts supervising a process that is ready. */
  watch(post: Post): void {
    this.#health.set(post, { failures: 0, readyAt: performance.now() });
    void this.#keep(post).catch(() => {}); // aborted by shutdown
  }

  async #keep(post: Post): Promise<void> {
    const { signal, onEnd, onLeave } = this.#o;
    const { firstMs, maxMs } = this.#timing;
    for (;;) {
      const { child } = post;
      const exit = await child.exited;
      if (signal.aborted) return;
      if (child.hasLeft) {
        this.#health.delete(post);
        return onLeave(child);
      }
      const failures = this.#noteFailure(post);
      const waitMs = Math.min(maxMs, firstMs * 2 ** (failures - 1));
      const isLost = this.#isLost(post.kind);
      onEnd(child, exit, isLost ? undefined : waitMs);
      if (isLost) return this.#lost.resolve({ kind: post.kind, exit });
      await delay(waitMs, signal);
      this.#start(post);
    }
  }

  #start(post: Post): void {
    const child = post.startAgain();
    child.ready.then(
      () => {
        const health = this.#health.get(post);
        if (this.#o.signal.aborted || !health) return;
        health.readyAt = performance.now();
        this.#o.onBack(post);
      },
      () => {}, // the child exited, which `#keep` handles
    );
  }

  #noteFailure(post: Post): number {
    const failures = this.#isSound(post) ? 1 : (this.#health.get(post)?.failures ?? 0) + 1;
    this.#health.set(post, { failures, readyAt: undefined });
    return failures;
  }

  #isSound(post: Post): boolean {
    const readyAt = this.#health.get(post)?.readyAt;
    return readyAt !== undefined && performance.now() - readyAt >= this.#timing.soundMs;
  }

  #isLost(kind: Post["kind"]): boolean {
    const all = this.#o.posts().filter((post) => post.kind === kind && this.#health.has(post));
    return all.every(
      (post) => !this.#isSound(post) && (this.#health.get(post)?.failures ?? 0) >= failuresMax,
    );
  }
}
