// One incarnation of a hosted worker, seen from the main thread: its thread, and the slot that runs its attempts.

import { clearTimeout, setTimeout } from "node:timers";
import { Worker } from "node:worker_threads";
import { asError } from "../../lib/as-error.ts";
import type { DatabaseBinding } from "../../lib/tls/dialer.ts";
import type { SessionRefusal } from "../sessions/session.ts";
import { cell } from "../slots/common/rows.ts";
import { AttemptEvents } from "./attempt-events.ts";
import type { ClusterFinder } from "./cluster-finder.ts";
import type { Listeners } from "./listeners.ts";
import { HostedRunner, type HostedTasks } from "./hosted-runner.ts";
import { threadCode } from "./thread-code.ts";
import { afterGraceMs, type ClusterAccess } from "./thread-wire.ts";
import type { FromThread, Offer, ThreadExit, ThreadStart, ToThread } from "./thread-wire.ts";

export type AgentExit = ThreadExit | { readonly kind: "died"; readonly error: Error };

export interface AgentThreadOptions {
  readonly start: Omit<ThreadStart, "rows">;
  readonly tasks: HostedTasks;
  readonly listeners: Listeners;
  readonly finder: ClusterFinder;
  readonly onAccepted: () => void;
  readonly onRefused: (refusal: SessionRefusal) => void;
}

export class AgentThread {
  /** Resolves when the thread is gone, and all attempts have been aborted. */
  readonly exited: Promise<AgentExit>;
  readonly #o: AgentThreadOptions;
  readonly #events: AttemptEvents;
  readonly #runner: HostedRunner;
  readonly #thread: Worker;
  /** What the finder returned last. */
  #access: ClusterAccess;
  #exit: AgentExit | undefined;
  #deadline: NodeJS.Timeout | undefined;

  constructor(options: AgentThreadOptions) {
    this.#o = options;
    this.#access = options.start.access;
    this.#events = new AttemptEvents(options.listeners, () =>
      Atomics.store(this.#runner.rows.cells, cell.hasListener, 1),
    );
    const post = (bytes: Uint8Array<ArrayBuffer>) =>
      this.#post({ kind: "frame", bytes }, [bytes.buffer]);
    this.#runner = new HostedRunner(options.tasks, post, this.#events, this.#databaseBinding());
    try {
      this.#thread = startThread({ ...options.start, rows: this.#runner.rows.shared });
    } catch (error) {
      this.#runner.close("its worker could not start");
      throw error;
    }
    this.#thread.on("message", (messages: FromThread[]) => {
      for (const message of messages) this.#take(message);
    });
    this.#thread.on("error", (error) => (this.#exit ??= { kind: "died", error: asError(error) }));
    this.exited = new Promise((resolve) => {
      this.#thread.once("exit", (code) => {
        clearTimeout(this.#deadline);
        this.#runner.close("its worker has stopped");
        resolve(this.#exit ?? { kind: "died", error: new Error(`it exited with code ${code}`) });
      });
    });
  }

  offer(offer: Offer): void {
    this.#post({ kind: "offer", offer });
  }

  leave(graceMs: number): void {
    this.#post({ kind: "leave", graceMs });
    // The thread keeps this deadline itself, unless it has a bug.
    const ms = Math.min(graceMs + 2 * afterGraceMs, 2 ** 31 - 1);
    clearTimeout(this.#deadline);
    this.#deadline = setTimeout(() => this.#end({ kind: "left" }), ms);
  }

  #post(message: ToThread, transfer?: ArrayBuffer[]): void {
    this.#thread.postMessage(message, transfer);
  }

  #take(message: FromThread): void {
    if (message.kind === "outcomes") this.#events.decided(message.outcomes);
    else if (message.kind === "accepted") this.#o.onAccepted();
    else if (message.kind === "refused") this.#o.onRefused(message.refusal);
    else if (message.kind === "locate") void this.#locate(message.isTokenUnknown);
    else if (message.kind === "exit") this.#end(message.exit);
    else if (message.kind !== "problem") this.#runner.take(message);
    else this.#o.listeners.report(message.type, message.message);
  }

  /** Attempts renew the id themselves, because a master may refuse them while the thread's sessions stay open (M12). */
  #databaseBinding(): DatabaseBinding {
    const currentId = () => this.#access.databaseId;
    return {
      get id() {
        return currentId();
      },
      onMismatch: () => void this.#relocate(false),
    };
  }

  async #locate(isTokenUnknown: boolean): Promise<void> {
    this.#post({ kind: "located", access: await this.#relocate(isTokenUnknown) });
  }

  async #relocate(isTokenUnknown: boolean): Promise<ClusterAccess | undefined> {
    const access = await this.#o.finder.relocate?.(this.#access, isTokenUnknown);
    if (access) this.#access = access;
    return access;
  }

  #end(exit: ThreadExit): void {
    this.#exit ??= exit;
    void this.#thread.terminate();
  }
}

function startThread(workerData: ThreadStart): Worker {
  const { code, isSource } = threadCode();
  const allowsPlain = process.env["SKEIN_ALLOW_PLAIN_HTTP"];
  return new Worker(code, {
    eval: isSource,
    name: "skein",
    workerData,
    // The application's loaders, preloads and debugger flags must not run a second time.
    execArgv: [],
    env: allowsPlain === undefined ? {} : { SKEIN_ALLOW_PLAIN_HTTP: allowsPlain },
    // Otherwise Node would pipe these into the application's own streams.
    stdout: true,
    stderr: true,
    // The default would let this thread take another 48 MiB of the application's memory under load.
    resourceLimits: { maxYoungGenerationSizeMb: 3 },
  });
}
