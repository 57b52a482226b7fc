// A `Trial` whose shared slot has a hosted link.

import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { runnableFile } from "../../lib/thread.ts";
import { taskPrelude, Trial, type TrialOptions } from "../slots/slot-trial.fixture.ts";
import { HostedExecutor } from "./hosted-executor.ts";
import type { LoopState } from "./port-link.ts";

export interface HostedTrial extends Trial {
  readonly loop: LoopState[];
  readonly ignored: string[];
  /** The kinds of the messages that the application was sent. */
  readonly posted: string[];
  readonly cells: Int32Array;
  /** Ends a call of the module's `blockUntilReleased`. */
  release(): void;
  isBlocked(): boolean;
  /** Resolves when the application has answered a ping. */
  answered(): Promise<unknown>;
}

const blocking = `import { workerData } from "node:worker_threads";
const blockUntilReleased = () => {
  Atomics.store(workerData.gate, 1, 1);
  Atomics.wait(workerData.gate, 0, 0);
};\n`;

export async function hostedTrial(options: TrialOptions): Promise<HostedTrial> {
  const gate = new Int32Array(new SharedArrayBuffer(8));
  const module = blocking + taskPrelude + options.module;
  const file = runnableFile(new URL("./runner-thread.fixture.ts", import.meta.url));
  const thread = new Worker(file, { workerData: { module, gate }, execArgv: [] });
  const [rows] = await once(thread, "message");
  const loop: LoopState[] = [];
  const ignored: string[] = [];
  const posted: string[] = [];
  const trial = new Trial({
    ...options,
    slots: (support) => {
      const executor = new HostedExecutor({
        support,
        rows,
        post(message) {
          posted.push(message.kind);
          thread.postMessage(message);
        },
        onLoop: (state) => loop.push(state),
        onAbortIgnored: (message) => ignored.push(message),
        onOutcomes: () => posted.push("outcomes"),
      });
      thread.on("message", (frame: Uint8Array) => executor.receive(frame));
      return { start: (...given) => executor.start(...given), close: () => thread.terminate() };
    },
  });
  const release = () => {
    Atomics.store(gate, 0, 1);
    Atomics.notify(gate, 0);
  };
  const answered = () => {
    thread.postMessage({ kind: "ping" });
    return once(thread, "message");
  };
  return Object.assign(trial, {
    answered,
    loop,
    ignored,
    posted,
    cells: new Int32Array(rows),
    release,
    isBlocked: () => Atomics.load(gate, 1) === 1,
  });
}
