// A replica's end of the pipe to its worker. It answers pings from the event loop, passes on the order to
// stop, and kills all the replica's processes if the worker is gone (W7).

import { Socket } from "node:net";
import { Worker } from "node:worker_threads";
import type { EndReason, TaskError } from "../../../protocol/model.ts";
import type { SlotSecrets } from "../../secrets/process-secrets.ts";
import { killSlot } from "../../slots/common/kill-slot.ts";
import { slotFolder } from "../../slots/child/own-folder.ts";
import type { SlotFiles } from "../../slots/child/slot-files.ts";
import { encodeSlotFrame, SlotFrameReader } from "../../slots/common/frames.ts";
import { cell, cellBytes } from "../../slots/common/rows.ts";
import type { FromReplica, ReplicaOrder, ToReplica } from "../wire.ts";

export class ReplicaHost {
  /** The handler for the order to stop. It must lead to `exit`, or else the worker kills the slot. */
  onStop: () => void = () => this.exit();
  readonly #pipe = new Socket({ fd: 3, readable: true, writable: true });
  readonly #cells = new Int32Array(new SharedArrayBuffer(cellBytes));
  readonly #onSignal = () => this.send({ kind: "signalled" });
  #files: SlotFiles | undefined;
  #hasWatchdog = false;

  constructor(onOrder: (order: ReplicaOrder) => void, onPrepare: () => void) {
    const reader = new SlotFrameReader();
    this.#pipe.on("data", (chunk: Buffer) => {
      // Only the worker writes to this end.
      for (const message of reader.push(chunk) as ToReplica[]) {
        if (message.kind === "serve") onOrder(message);
        else if (message.kind === "prepare") onPrepare();
        else if (message.kind === "ping") this.send({ kind: "pong" });
        else if (message.kind === "stop") this.onStop();
        else this.#files?.answered(message);
      }
    });
    this.#pipe.on("close", () => killSlot(this.#cells)).on("error", () => {});
    // `systemctl stop` signals every process of a service. The worker decides what follows.
    for (const signal of ["SIGTERM", "SIGINT"]) process.on(signal, this.#onSignal);
  }

  send(message: FromReplica | SlotSecrets): void {
    if (this.#pipe.writable) this.#pipe.write(encodeSlotFrame([message]));
  }

  /** Starts the watchdog thread. Later calls do nothing. */
  startWatchdog(file: string): void {
    if (this.#hasWatchdog) return;
    this.#hasWatchdog = true;
    const thread = new Worker(file, {
      workerData: { shared: this.#cells.buffer, fd: 4 },
      execArgv: [],
      env: { ...process.env, NODE_OPTIONS: "" },
      resourceLimits: { maxYoungGenerationSizeMb: 4, maxOldGenerationSizeMb: 32 },
    });
    // Without its watchdog a slot must not run anything.
    thread.on("error", () => killSlot(this.#cells)).unref();
  }

  /** Names the process group of the command. */
  setGroup(pid: number): void {
    Atomics.store(this.#cells, cell.group, pid);
    this.send({ kind: "group", pid });
  }

  /** The replica's access to stored files and kept values. */
  async files(): Promise<SlotFiles> {
    const { SlotFiles } = await import("../../slots/child/slot-files.ts");
    this.#files ??= new SlotFiles({
      scope: { folder: slotFolder },
      outbox: {
        send: (message) =>
          (message.kind === "question" || message.kind === "read") && this.send(message),
      },
      running: { seq: 1, abort: undefined },
      isRunning: () => true,
      isInSetup: true,
      spoil: () => {},
    });
    return this.#files;
  }

  /** Calls the module's own handlers of SIGTERM, and returns whether it has any. */
  signalModule(): boolean {
    process.off("SIGTERM", this.#onSignal);
    const hasHandlers = process.emit("SIGTERM", "SIGTERM");
    process.on("SIGTERM", this.#onSignal);
    return hasHandlers;
  }

  /** Calls `go` when a process that ran only the module would exit. */
  onceIdle(go: () => void): void {
    this.#pipe.unref();
    process.once("beforeExit", go);
  }

  fail(reason: EndReason, error: Omit<TaskError, "name"> & { readonly name?: string }): void {
    this.send({ kind: "failed", code: reason.code, error: { name: reason.name, ...error } });
    this.exit();
  }

  exit(): void {
    this.#pipe.write(encodeSlotFrame([]), () => process.exit(0));
  }
}
