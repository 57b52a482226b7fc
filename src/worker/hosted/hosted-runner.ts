// The shared slot of a hosted worker, on the application's main thread. It is what ../slots/slot-main.ts is for a
// process, but it owns nothing there: it captures no output, and listens for no signals or errors.

import { Writable } from "node:stream";
import type { LogFields, LogLevel } from "../../lib/log.ts";
import type { DatabaseBinding } from "../../lib/tls/dialer.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import {
  heartbeatWhileInspected,
  type InspectorHeartbeats,
} from "../slots/child/inspector-heartbeats.ts";
import { type AttemptWatcher, type RunnerAttempt } from "../slots/child/slot-attempt.ts";
import { serveProducers } from "../slots/child/slot-producers.ts";
import { SlotOutbox } from "../slots/child/slot-outbox.ts";
import type { SlotScope } from "../slots/child/slot-scope.ts";
import { SharedRunner } from "../slots/child/slot-sharing.ts";
import { refuseAbortedEnqueues } from "./aborted-enqueues.ts";
import { AttemptTransports } from "./attempt-transports.ts";
import { collectHostGarbage } from "./host-garbage.ts";
import { processMask, readSecrets } from "../secrets/process-secrets.ts";
import { RowBuffer } from "../slots/common/rows.ts";
import { taskLogAt } from "../slots/common/task-log.ts";
import type { ToRunner } from "./thread-wire.ts";

/** The part of the scope that outlives an incarnation. */
export type HostedTasks = Pick<SlotScope, "app" | "end" | "load" | "codeOf" | "declareChild">;

export interface RunnerWatcher extends AttemptWatcher {
  logged(
    attempt: RunnerAttempt | undefined,
    level: LogLevel,
    message: string,
    fields?: LogFields,
  ): void;
}

export class HostedRunner {
  readonly rows = new RowBuffer();
  readonly runner: SharedRunner;
  readonly #watcher: RunnerWatcher | undefined;
  readonly #inspector: InspectorHeartbeats;
  readonly #stopServing: () => void;
  readonly #stopRefusing: () => void;
  readonly #transports: AttemptTransports;

  /** `post` gets frames that own their memory. */
  constructor(
    tasks: HostedTasks,
    post: (frame: Uint8Array<ArrayBuffer>) => void,
    watcher?: RunnerWatcher,
    database?: DatabaseBinding,
  ) {
    this.#transports = new AttemptTransports(database);
    const pipe = new Writable({
      write(frame: Buffer, _encoding, done) {
        post(new Uint8Array(frame));
        done();
      },
    });
    const outbox = new SlotOutbox(pipe, this.rows);
    const scope = this.#scopeOf(tasks);
    this.#watcher = watcher;
    this.runner = new SharedRunner(outbox, this.rows, {
      scope,
      watcher,
      // The thread reads the rows whenever a ping is late, and the memory is the application's concern.
      wake() {},
      isUsedUp: () => false,
    });
    this.#inspector = heartbeatWhileInspected(outbox, () => this.runner.isIdle);
    this.#stopServing = serveProducers(this.runner);
    this.#stopRefusing = refuseAbortedEnqueues(this.runner);
  }

  #scopeOf(tasks: HostedTasks): SlotScope {
    const at = (level: LogLevel, stream: "stdout" | "stderr") => {
      const write = taskLogAt(level, (line) => this.#print(stream, line));
      return (message: string, fields?: LogFields) => {
        write(message, fields);
        this.#watcher?.logged(this.runner.running, level, message, fields);
      };
    };
    return {
      ...tasks,
      folder: undefined,
      valueBytesMax: limits.hostedValueBytesMax,
      log: {
        debug: at("debug", "stdout"),
        info: at("info", "stdout"),
        warn: at("warn", "stderr"),
        error: at("error", "stderr"),
      },
      warn: (line) => {
        this.#print("stderr", `${processMask("output").hide(line)}\n`);
        this.#watcher?.logged(this.runner.running ?? this.runner.halted, "warn", line);
      },
      transport: (pass) => this.#transports.for(pass),
      // Another process of the app may handle a child, so only the leader can check its name.
      checkChild() {},
      environmentOf: () => undefined,
      hintFor: () => undefined,
      afterSetup: readSecrets,
    };
  }

  #print(stream: "stdout" | "stderr", line: string): void {
    if (this.runner.running) this.runner.print(stream, Buffer.from(line));
  }

  take(message: ToRunner): void {
    const { runner } = this;
    switch (message.kind) {
      case "job":
        return runner.serve(message);
      case "give":
        this.#inspector.check();
        return runner.give(message);
      case "leader":
        return this.#transports.leadTo(message);
      case "ping":
        return runner.outbox.send({ kind: "pong" });
      case "abort":
        return runner.abort(message);
      case "discard":
        return runner.discard(message);
      case "giveUp":
        return runner.giveUp(message.seq);
      case "answer":
        return runner.files.answered(message);
      case "drain":
        runner.setDraining(message.on);
        if (!message.on) return;
        if (runner.abandoned.size === 0) return runner.abandoned.confirmCollected();
        // This pauses the application, but every unconfirmed task would be replayed.
        return collectHostGarbage(() => runner.abandoned.confirmCollected());
      // Only a process gets this.
      case "stop":
        return;
      default:
        message satisfies never;
    }
  }

  /** Call this when the thread is gone. It aborts the attempts that are left, whose outcomes nobody can report. */
  close(reason: string): void {
    const { runner } = this;
    runner.close();
    this.#inspector[Symbol.dispose]();
    for (const seq of runner.seqs) {
      runner.abort({ kind: "abort", seq, code: endReasons.drained.code, reason, graceMs: 0 });
      runner.giveUp(seq);
    }
    this.#transports.leadTo(undefined);
    this.#stopServing();
    runner.whenSettled(this.#stopRefusing);
  }
}
