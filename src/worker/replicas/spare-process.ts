// Keeps one process ready for the next module. Node and its HTTP server take far longer to load than most modules do,
// and a call to a sleeping service waits for the entire startup. The spare has run no user code.

import type { CancelTimer } from "../../lib/clock.ts";
import type { SlotSupport } from "../slots/parent/slot-support.ts";
import { type NodeSettings, ReplicaProcess } from "./replica-process.ts";

/** The next spare must not compete for the processor with the replica that has just taken one. */
const refillMs = 500;

export class SpareProcess {
  readonly #support: SlotSupport;
  #spare: { readonly process: ReplicaProcess; readonly gone: Promise<void> } | undefined;
  #timer: CancelTimer | undefined;

  constructor(support: SlotSupport) {
    this.#support = support;
  }

  /** Returns the spare, if there is one and a module with these settings can use it. */
  take({ heapMiB, env }: NodeSettings): ReplicaProcess | undefined {
    if (heapMiB !== undefined || Object.keys(env).length > 0) return undefined;
    const taken = this.#spare?.process;
    this.#spare = undefined;
    this.#timer?.();
    this.#timer = this.#support.clock.after(refillMs, () => this.#refill());
    return taken?.child.isAlive ? taken : undefined;
  }

  #refill(): void {
    try {
      const process = new ReplicaProcess(0, { heapMiB: undefined, env: {} }, this.#support);
      const gone = new Promise<void>((resolve) => {
        const onExit = () => void process.removeFolders().then(resolve);
        process.handlers = { ...process.handlers, onExit };
      });
      process.child.send({ kind: "prepare" });
      this.#spare = { process, gone };
    } catch (error) {
      this.#support.log.debug("failed to start a spare slot", { error });
    }
  }

  async close(): Promise<void> {
    this.#timer?.();
    const { process, gone } = this.#spare ?? {};
    if (process?.child.isAlive) process.child.kill();
    await gone;
  }
}
