// Processes of `skein up` that die are started again, so that a cluster lives on without anybody who watches it.
//
//   V1. Only what dies is started again: a worker that was drained has left, and stays away.
//   V2. Each try waits longer than the one before. A process that has worked for a while begins anew.
//   V3. When no master, or no worker, can be brought back, that is told once: whoever runs `up` as a service starts all of
//       it again then, and its log says why.

import { delay } from "../lib/abort.ts";
import { defer } from "../sdk/deferred.ts";
import type { Child, Exit } from "./children.ts";

/** One master or worker, whatever process does its work at the moment. */
export interface Post {
  readonly kind: "master" | "worker";
  readonly id: string;
  readonly child: Child;
  /** A new process with the same name, folder and address. */
  startAgain(): Child;
}

export interface RevivalOptions {
  /** All of the cluster. */
  readonly posts: () => readonly Post[];
  /** `waitMs`: until the next try; undefined where there is none. */
  readonly onEnd: (child: Child, exit: Exit, waitMs: number | undefined) => void;
  readonly onLeave: (child: Child) => void;
  readonly onBack: (post: Post) => void;
  /** The cluster ends. */
  readonly signal: AbortSignal;
  readonly timing?: RevivalTiming;
}

export interface RevivalTiming {
  readonly firstMs: number;
  readonly maxMs: number;
  /** Who has worked for so long is sound. */
  readonly soundMs: number;
}

/** Failures one after the other until a process counts as not to be brought back. */
export const failuresMax = 5;
const usual: RevivalTiming = { firstMs: 500, maxMs: 60_000, soundMs: 60_000 };

interface Health {
  failures: number;
  /** Undefined while it does not work. */
  readyAt: number | undefined;
}

export class Revival {
  /** Resolves when a kind has nobody left who could be brought back (V3). */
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

  /** Of a process that is ready. */
  watch(post: Post): void {
    this.#health.set(post, { failures: 0, readyAt: performance.now() });
    void this.#keep(post).catch(() => {}); // all of it ends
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
      () => {}, // it has exited, and the loop above sees that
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
