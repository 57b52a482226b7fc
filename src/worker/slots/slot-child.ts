// The process of a slot, seen from the worker: started in a group of its own, with pipes for messages (fd 3),
// for its watchdog (fd 4) and for what it prints past the capture (fd 1 and 2).

import type { ChildProcess } from "node:child_process";
import type { Duplex, Readable } from "node:stream";
import { runnableFile } from "../../lib/thread.ts";
import { limits } from "../../protocol/limits.ts";
import { encodeFrame, FrameReader } from "./frames.ts";
import { passEnvName } from "./kept-environment.ts";
import { cookieName, killGroup, tryKill } from "./process-tree.ts";
import type { Piped, RealPipes } from "./real-pipes.ts";
import type { FromSlot, ToSlot } from "./wire.ts";

export interface ChildExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** What became of it, when its code and signal do not tell: "could not be started: …". */
  readonly problem: string | undefined;
}

export interface ChildHandlers {
  readonly onMessages: (messages: readonly FromSlot[]) => void;
  readonly onRaw: (stream: "stdout" | "stderr", bytes: Uint8Array) => void;
  /** Once; everything it said has been handed over before. */
  readonly onExit: (exit: ChildExit) => void;
}

export interface ChildOptions {
  readonly folder: string;
  readonly cookie: string;
  /** MiB of heap; undefined means Node's own limit. */
  readonly heapMiB: number | undefined;
  readonly pipes: RealPipes;
}

/** What a dead process said is in the pipe; a grandchild may keep other pipes open, so there is a limit. */
const drainMs = 500;
/**
 * The largest frame of a slot holds what an attempt may print. Any text that a task writes into the pipe claims to be
 * a longer one, so that it is not waited for.
 */
const frameBytesMax = 2 * limits.logBytesMax;
const nonsense = "was killed: it wrote to file descriptor 3 or 4, which are pipes to the worker";

export class SlotChild {
  readonly pid: number | undefined;
  readonly #child: ChildProcess;
  readonly #handlers: ChildHandlers;
  readonly #pipe: Duplex | undefined;
  /** None if it never started. */
  readonly #streams: readonly Readable[] = [];
  #outgoing: ToSlot[] = [];
  #incoming: FromSlot[] = [];
  /** From the other thread; handled after what the main thread said before. */
  #aside: FromSlot[] = [];
  #deliverComes = false;
  /** Why it was killed, if what it said was no message. */
  #problem: string | undefined;
  #exit: ChildExit | undefined;
  #finished = false;

  constructor(options: ChildOptions, handlers: ChildHandlers) {
    this.#handlers = handlers;
    const { child, stdout, stderr } = startProcess(options);
    this.#child = child;
    this.pid = this.#child.pid;
    this.#child.on("error", (error) => {
      if (this.pid !== undefined) return;
      this.#ended({ code: null, signal: null, problem: `could not be started: ${error.message}` });
      this.#finish();
    });
    this.#child.on("exit", (code, signal) => {
      // Nobody it started in its group outlives it (X3).
      this.kill();
      this.#ended({ code, signal, problem: this.#problem });
    });
    if (this.pid === undefined) return;
    const [pipe, aside] = child.stdio.slice(3) as unknown as [Duplex, Duplex];
    this.#pipe = pipe;
    this.#streams = [stdout, stderr, pipe, aside];
    stdout.on("data", (bytes: Buffer) => handlers.onRaw("stdout", bytes));
    stderr.on("data", (bytes: Buffer) => handlers.onRaw("stderr", bytes));
    this.#read(pipe, (message) => this.#incoming.push(message));
    this.#read(aside, (message) => this.#aside.push(message));
    pipe.on("close", () => {
      if (this.#exit) this.#finish();
    });
  }

  /** Messages of one turn go in one frame. */
  send(message: ToSlot): void {
    if (this.#outgoing.push(message) > 1) return;
    queueMicrotask(() => {
      const messages = this.#outgoing;
      this.#outgoing = [];
      if (this.#pipe?.writable) this.#pipe.write(encodeFrame(messages));
    });
  }

  /** Stops reading for a while: the slot then waits with what it prints. */
  pause(): void {
    this.#pipe?.pause();
  }

  resume(): void {
    this.#pipe?.resume();
  }

  kill(): void {
    if (this.pid === undefined) return;
    killGroup(this.pid);
    if (!this.#exit) tryKill(this.pid, "SIGKILL");
  }

  #read(pipe: Duplex, push: (message: FromSlot) => void): void {
    const reader = new FrameReader(frameBytesMax);
    pipe.on("data", (chunk: Buffer) => {
      if (this.#problem !== undefined) return;
      try {
        for (const message of reader.push(chunk)) push(checked(message));
      } catch (error) {
        // A task wrote there: where the next frame begins nobody knows.
        this.#problem = `${nonsense} (${(error as Error).message})`;
        this.kill();
      }
      this.#deliverSoon();
    });
    // The process is dying; its exit says what has to be said.
    pipe.on("error", () => {});
  }

  /**
   * After all pipes that have something were read: what an attempt wrote to fd 1 by itself is then
   * handed over before its end is.
   */
  #deliverSoon(): void {
    if (this.#deliverComes) return;
    this.#deliverComes = true;
    setImmediate(() => {
      this.#deliverComes = false;
      this.#deliver();
    });
  }

  #deliver(): void {
    const messages = this.#aside.length > 0 ? this.#incoming.concat(this.#aside) : this.#incoming;
    this.#incoming = [];
    this.#aside = [];
    if (messages.length > 0 && !this.#finished) this.#handlers.onMessages(messages);
  }

  #ended(exit: ChildExit): void {
    this.#exit ??= exit;
    if (this.#pipe?.closed) this.#finish();
    else {
      this.#pipe?.resume();
      setTimeout(() => this.#finish(), drainMs).unref();
    }
  }

  #finish(): void {
    if (this.#finished || !this.#exit) return;
    // Raw output that is in the pipes by now is read before the end is told.
    setImmediate(() => {
      if (this.#finished || !this.#exit) return;
      this.#deliver();
      this.#finished = true;
      for (const stream of this.#streams) stream.destroy();
      this.#handlers.onExit(this.#exit);
    });
  }
}

function checked(message: unknown): FromSlot {
  if (typeof message !== "object" || message === null) throw new TypeError("it is no message");
  return message as FromSlot;
}

function startProcess({ folder, cookie, heapMiB, pipes }: ChildOptions): Piped {
  const main = runnableFile(new URL("./slot-main.ts", import.meta.url));
  const thread = runnableFile(new URL("./slot-thread.ts", import.meta.url));
  const [heap, memory] =
    heapMiB === undefined ? [[], []] : [[`--max-old-space-size=${heapMiB}`], [String(heapMiB)]];
  const args = ["--enable-source-maps", ...heap, main, thread, ...memory];
  return pipes.spawn(process.execPath, args, {
    folder,
    cwd: folder,
    env: slotEnvironment(cookie),
    detached: true,
    stdin: "ignore",
    more: ["pipe", "pipe"],
  });
}

/** The worker's environment without what is Skein's: a task must not find the worker's key there. */
function slotEnvironment(cookie: string): NodeJS.ProcessEnv {
  const entries = Object.entries(process.env).filter(
    ([name]) => name === passEnvName || (!name.startsWith("SKEIN_") && name !== "NODE_CHANNEL_FD"),
  );
  return { ...Object.fromEntries(entries), [cookieName]: cookie };
}
