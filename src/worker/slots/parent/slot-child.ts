// Spawns a slot's process in its own process group and reads its pipes: messages (fd 3), the watchdog (fd 4),
// and raw output (fd 1 and 2), in which it masks the secrets that the process has reported.

import type { ChildProcess } from "node:child_process";
import type { Duplex, Readable } from "node:stream";
import { duplexPipe } from "../../../lib/platform/pipes.ts";
import { ownGroup } from "../../../lib/platform/programs.ts";
import { mergeVariables, variableKey } from "../../../lib/platform/variables.ts";
import { runnableFile } from "../../../lib/thread.ts";
import { limits } from "../../../protocol/limits.ts";
import { appEnvName, type AppLaunch, folderEnvName } from "../common/app-launch.ts";
import { encodeSlotFrame, SlotFrameReader } from "../common/frames.ts";
import { buildOnlyNames, passEnvName } from "../common/kept-environment.ts";
import type { SlotSecrets } from "../../secrets/process-secrets.ts";
import { cookieName, killGroup } from "../common/process-tree.ts";
import type { Piped, RealPipes } from "../common/real-pipes.ts";
import { MaskedOutput, SecretMask } from "../../secrets/secret-mask.ts";
import type { FromSlot, SlotWithdraw, ToSlot } from "../common/wire.ts";
import { outerPid, signalOfCode } from "./sandbox.ts";

export interface ChildExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** An explanation that the code and signal cannot give, such as "could not be started: …". */
  readonly problem: string | undefined;
}

export interface ChildHandlers<From> {
  readonly onMessages: (messages: readonly From[]) => void;
  readonly onRaw: (stream: "stdout" | "stderr", bytes: Uint8Array) => void;
  /** Called once, after all messages have been delivered. */
  readonly onExit: (exit: ChildExit) => void;
}

export interface SlotChildOptions {
  readonly folder: string;
  readonly cookie: string;
  /** MiB of heap; undefined means Node's own limit. */
  readonly heapMiB: number | undefined;
  readonly isShared?: boolean;
  readonly runsCommands?: boolean;
  readonly pipes: RealPipes;
  /** The command that starts Node in a sandbox, if there is one. */
  readonly sandbox?: readonly string[] | undefined;
  /** An open file that the process gets as fd 5. */
  readonly rowsFd?: number;
  /** The entry point. The default is slot-main.ts. */
  readonly main?: URL;
  /** Set if the process loads an app. */
  readonly app?: AppLaunch | undefined;
  /** More variables. They also reach the programs that set up the sandbox. */
  readonly env?: Readonly<Record<string, string>>;
}

/** How long to drain the pipes after the exit. A grandchild may be holding them open. */
const drainMs = 500;
/**
 * A slot's largest frame holds one attempt's output. Text that a task writes to the pipe decodes as a greater
 * length, so it is rejected immediately.
 */
const frameBytesMax = 2 * limits.logBytesMax;
const nonsense = "was killed: it wrote to file descriptor 3 or 4, which are pipes to the worker";
/**
 * A small young generation, and one helper thread with its malloc arena in place of four, keep a slot at 30 MiB instead
 * of 50. That also shortens a fork, where a command needs one. The slot's code runs only once per command, so optimizing
 * it, or waking that thread to collect garbage, costs more than it saves.
 */
const commandFlags = [
  "--max-semi-space-size=1",
  "--v8-pool-size=1",
  "--no-opt",
  "--single-threaded",
];

export class SlotChild<From = FromSlot, To = ToSlot> {
  readonly pid: number | undefined;
  readonly cookie: string;
  readonly raw: MaskedOutput;
  onKill: (() => void) | undefined;
  readonly #child: ChildProcess;
  readonly #handlers: ChildHandlers<From>;
  readonly #sandboxed: boolean;
  readonly #pipe: Duplex | undefined;
  readonly #watchdog: Duplex | undefined;
  /** Empty if the process never started. */
  readonly #streams: readonly Readable[] = [];
  #mask = new SecretMask([]);
  #outgoing: To[] = [];
  #incoming: From[] = [];
  /** Messages from the watchdog thread. They are delivered after those from the main thread. */
  #aside: From[] = [];
  #deliverComes = false;
  /** Set if the process was killed for sending an invalid frame. */
  #problem: string | undefined;
  #exit: ChildExit | undefined;
  #finished = false;

  constructor(options: SlotChildOptions, handlers: ChildHandlers<From>) {
    this.cookie = options.cookie;
    this.#handlers = handlers;
    this.raw = new MaskedOutput(() => this.#mask, handlers.onRaw);
    this.#sandboxed = options.sandbox !== undefined;
    const { child, stdout, stderr } = startProcess(options);
    this.#child = child;
    this.pid = this.#child.pid;
    this.#child.on("error", (error) => {
      if (this.pid !== undefined) return;
      this.#ended({ code: null, signal: null, problem: `could not be started: ${error.message}` });
      this.#finish();
    });
    this.#child.on("exit", (code, signal) => {
      // No process in the slot's group may outlive it.
      this.kill();
      const inner = this.#sandboxed ? signalOfCode(code) : undefined;
      const how = inner ? { code: null, signal: inner } : { code, signal };
      this.#ended({ ...how, problem: this.#problem });
    });
    if (this.pid === undefined) return;
    const [pipe, aside] = child.stdio.slice(3) as unknown as [Duplex, Duplex];
    this.#pipe = pipe;
    this.#watchdog = aside;
    this.#streams = [stdout, stderr, pipe, aside];
    stdout.on("data", (bytes: Buffer) => this.raw.push("stdout", bytes));
    stderr.on("data", (bytes: Buffer) => this.raw.push("stderr", bytes));
    this.#read(pipe, (message) => this.#incoming.push(message));
    this.#read(aside, (message) => this.#aside.push(message));
    pipe.on("close", () => {
      if (this.#exit) this.#finish();
    });
  }

  get isAlive(): boolean {
    return this.pid !== undefined && !this.#exit;
  }

  /** Messages of one turn go in one frame. */
  send(message: To): void {
    if (this.#outgoing.push(message) > 1) return;
    queueMicrotask(() => {
      const messages = this.#outgoing;
      this.#outgoing = [];
      if (this.#pipe?.writable) this.#pipe.write(encodeSlotFrame(messages));
    });
  }

  notifyWatchdog(message: SlotWithdraw): void {
    if (this.#watchdog?.writable) this.#watchdog.write(encodeSlotFrame([message]));
  }

  /** Stops reading messages, which applies backpressure to the slot's output. */
  pause(): void {
    this.#pipe?.pause();
  }

  resume(): void {
    this.#pipe?.resume();
  }

  /** Stops reading raw output until the returned function is called, or the process exits. */
  pauseRaw(): () => void {
    const streams = this.#exit ? [] : this.#streams.slice(0, 2);
    for (const stream of streams) stream.pause();
    return () => streams.forEach((stream) => stream.resume());
  }

  kill(): void {
    if (this.pid === undefined) return;
    this.onKill?.();
    // The group was killed at the exit, and its number may have been reused since.
    if (this.#exit) return;
    killGroup(this.pid);
    this.#child.kill("SIGKILL");
  }

  /** Returns the worker's number for a process group that the slot has reported, or 0 if there is none. */
  groupOf(reported: number): number {
    if (!this.#sandboxed || reported === 0) return reported;
    return this.pid === undefined || this.#exit ? 0 : outerPid(this.pid, reported);
  }

  #read(pipe: Duplex, push: (message: From) => void): void {
    const reader = new SlotFrameReader(frameBytesMax);
    pipe.on("data", (chunk: Buffer) => {
      if (this.#problem !== undefined) return;
      try {
        for (const item of reader.push(chunk)) {
          const message = checkMessage(item);
          // The raw output that is read next may already contain them.
          if (isSecrets(message)) this.#mask = new SecretMask(message.secrets);
          else push(message as From);
        }
      } catch (error) {
        // A task wrote to the pipe, so the frame boundaries are lost.
        this.#problem = `${nonsense} (${(error as Error).message})`;
        this.kill();
      }
      this.#deliverSoon();
    });
    // The process is dying, and its exit event reports that.
    pipe.on("error", () => {});
  }

  /** Delivers after all ready pipes are read, so an attempt's raw output arrives before its outcome. */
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
    for (const stream of this.#streams) stream.resume();
    if (this.#pipe?.closed) this.#finish();
    else setTimeout(() => this.#finish(), drainMs).unref();
  }

  #finish(): void {
    if (this.#finished || !this.#exit) return;
    // Read any raw output left in the pipes before reporting the exit.
    setImmediate(() => {
      if (this.#finished || !this.#exit) return;
      this.raw.flush();
      this.#deliver();
      this.#finished = true;
      for (const stream of this.#streams) stream.destroy();
      this.#handlers.onExit(this.#exit);
    });
  }
}

function checkMessage(message: unknown): object {
  if (typeof message !== "object" || message === null) throw new TypeError("it is not a message");
  return message;
}

function isSecrets(message: object): message is SlotSecrets {
  return "kind" in message && message.kind === "secrets";
}

function startProcess(options: SlotChildOptions): Piped {
  const { folder, cookie, heapMiB, pipes, rowsFd, app, sandbox = [] } = options;
  const main = runnableFile(options.main ?? new URL("../slot-main.ts", import.meta.url));
  const thread = runnableFile(new URL("../slot-thread.ts", import.meta.url));
  const [heap, memory] =
    heapMiB === undefined ? [[], []] : [[`--max-old-space-size=${heapMiB}`], [String(heapMiB)]];
  // Attempts that wait survive the young generation anyway, so a large one mostly takes memory. With less than
  // this, busy attempts spend a quarter of their time on collecting garbage.
  const [young, mode] = options.isShared ? [["--max-semi-space-size=8"], ["shared"]] : [[], []];
  const variables = app?.variables?.();
  const appFlags = [...(variables?.nodeFlags ?? []), ...(app?.nodeFlags ?? [])];
  const small = options.runsCommands ? commandFlags : [];
  const flags = ["--enable-source-maps", ...heap, ...young, ...small, ...appFlags];
  const ofApp = app && { [appEnvName]: JSON.stringify(app.order), [folderEnvName]: folder };
  const node = [process.execPath, ...flags, main, thread, ...memory, ...mode];
  const [program = "", ...args] = [...sandbox, ...node];
  return pipes.spawn(program, args, {
    folder,
    cwd: app?.dir ?? folder,
    env: mergeVariables(variables?.env, slotEnvironment(cookie), options.env, ofApp),
    ...ownGroup,
    stdin: "ignore",
    more: rowsFd === undefined ? [duplexPipe, duplexPipe] : [duplexPipe, duplexPipe, rowsFd],
  });
}

/** The worker's environment without Skein's variables, so that a task cannot read the token there. */
export function slotEnvironment(cookie: string): NodeJS.ProcessEnv {
  const entries = Object.entries(process.env).filter(
    ([name]) =>
      name === passEnvName ||
      (!variableKey(name).startsWith("SKEIN_") &&
        name !== "NODE_CHANNEL_FD" &&
        !buildOnlyNames.has(name)),
  );
  return { ...Object.fromEntries(entries), [cookieName]: cookie };
}
