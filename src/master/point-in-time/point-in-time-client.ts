// The master's side of the point-in-time process (X1). It starts the process for the first question,
// sends one question at a time, and ends the process when it is idle or takes too long.
//
// A thread would not do. Node's memory limit for threads does not cover typed arrays, of which the state
// consists, so one question could end the master.

import { fork, type ChildProcess } from "node:child_process";
import { writeFileSync } from "node:fs";
import { constants, setPriority } from "node:os";
import { asError } from "../../lib/as-error.ts";
import type { CancelTimer, Clock } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import { runnableFile } from "../../lib/thread.ts";
import { fromProblem, SkeinError } from "../../protocol/errors.ts";
import { pastLimits } from "../../protocol/limits/past.ts";
import type {
  PointInTimeQuery,
  PointInTimeOwner,
  Present,
  QuestionName,
  Questions,
  Replied,
} from "./questions.ts";

export interface PointInTimeClientOptions {
  readonly owner: PointInTimeOwner;
  readonly clock: Clock;
  readonly log: Log;
  readonly present: () => Present;
  /** Writes the newest batches to the history's files. It never rejects. */
  readonly write: () => Promise<void>;
  /** The process's module. Tests give their own. */
  readonly main?: URL;
}

/** How long a question waits for the newest batches to reach the history's files. */
const writeMsMax = 1_000;
const stderrCharsMax = 2_000;

export class PointInTimeClient {
  readonly #options: PointInTimeClientOptions;
  #child: ChildProcess | undefined;
  #isBusy = false;
  /** The wait queue, oldest first. Each callback lets one waiting query start. */
  readonly #line = new Set<() => void>();
  #cancelIdle: CancelTimer | undefined;
  #isStopped = false;

  constructor(options: PointInTimeClientOptions) {
    this.#options = options;
  }

  /** The pid of the process, while there is one. */
  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** Rejects with the process's SkeinError. A question is given up if `signal` aborts. */
  async ask<Name extends QuestionName>(
    name: Name,
    input: Questions[Name]["input"],
    signal?: AbortSignal,
  ): Promise<Questions[Name]["answer"]> {
    signal?.throwIfAborted();
    this.#cancelIdle?.();
    if (this.#isBusy) await this.#turn(signal);
    this.#isBusy = true;
    try {
      const asked = { owner: this.#options.owner, present: await this.#present(), name, input };
      signal?.throwIfAborted();
      // The cast is safe, because the process's table of answers has the same types.
      return (await this.#send(asked, signal)) as Questions[Name]["answer"];
    } finally {
      this.#next();
    }
  }

  /** Waits in the queue. A query that leaves the queue frees its permit immediately. */
  #turn(signal: AbortSignal | undefined): Promise<void> {
    if (this.#line.size + 1 >= pastLimits.pastQuestionsMax) throw lineIsFull();
    return new Promise((resolve, reject) => {
      const leave = (then: () => void) => {
        this.#line.delete(begin);
        cancelTimer();
        forget();
        then();
      };
      const begin = () => leave(resolve);
      const refuse = () => leave(() => reject(gotNoTurn()));
      const cancelTimer = this.#options.clock.after(pastLimits.pastTurnMs, refuse);
      const forget = whenLeft(signal, () => leave(() => reject(asError(signal?.reason))));
      this.#line.add(begin);
    });
  }

  #next(): void {
    const [begin] = this.#line;
    if (begin) return begin();
    this.#isBusy = false;
    if (!this.#child) return;
    this.#cancelIdle = this.#options.clock.after(pastLimits.pastIdleMs, () => this.#end());
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelIdle?.();
    this.#end();
  }

  /** Waits for the write, but asks for no sync, which would slow down the journal on the same disk. */
  async #present(): Promise<Present> {
    const { clock, present, write } = this.#options;
    const now = present();
    await new Promise<void>((resolve) => {
      const cancel = clock.after(writeMsMax, resolve);
      void write().finally(cancel).then(resolve);
    });
    return now;
  }

  #send(asked: PointInTimeQuery, signal: AbortSignal | undefined): Promise<unknown> {
    if (this.#isStopped) throw this.#ended();
    const child = (this.#child ??= this.#start());
    return new Promise((resolve, reject) => {
      const settle = (then: () => void) => {
        for (const cancel of cancels) cancel();
        child.off("message", onReply).off("exit", onEnd).off("error", onEnd);
        then();
      };
      const onReply = (reply: Replied) =>
        settle(() =>
          "answer" in reply ? resolve(reply.answer) : reject(fromProblem(reply.problem)),
        );
      const onEnd = () => settle(() => reject(this.#ended()));
      // The process must end, or its late reply would answer the next question.
      const giveUpAfter = (ms: number, why: () => Error) =>
        this.#options.clock.after(ms, () => {
          settle(() => reject(why()));
          this.#end();
        });
      const cancels = [giveUpAfter(pastLimits.pastAnswerMs, tookTooLong)];
      // A short query is allowed to finish, because the next query can reuse the process's state.
      const onLeft = () =>
        cancels.push(giveUpAfter(pastLimits.pastAbandonedMs, () => asError(signal?.reason)));
      cancels.push(whenLeft(signal, onLeft));
      child.on("message", onReply).on("exit", onEnd).on("error", onEnd);
      // Without an open channel, `send` emits an error.
      if (child.pid !== undefined) child.send(asked);
    });
  }

  #start(): ChildProcess {
    const { main = new URL("../past-main.ts", import.meta.url), log } = this.#options;
    // A master in the background has no console, so Windows would open one. Node's types omit this option for `fork`.
    const hidden = { windowsHide: true };
    const child = fork(runnableFile(main), [], {
      ...hidden,
      // The master's environment may hold the cluster's token and the journal's password.
      env: { LD_LIBRARY_PATH: process.env["LD_LIBRARY_PATH"] },
      execArgv: [],
      serialization: "advanced",
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    let stderr = "";
    child.stderr?.on("data", (bytes) => (stderr = (stderr + String(bytes)).slice(-stderrCharsMax)));
    const onEnd = (how: unknown) => {
      if (this.#child !== child) return;
      this.#end();
      log.warn("history reader process exited unexpectedly", { how: String(how), stderr });
    };
    child.on("error", onEnd).on("exit", (code, signal) => onEnd(signal ?? code));
    if (child.pid !== undefined) putLast(child.pid);
    return child;
  }

  #end(): void {
    // The process only reads, so it has nothing to finish.
    this.#child?.kill("SIGKILL");
    this.#child = undefined;
  }

  #ended(): SkeinError {
    const { master } = this.#options.owner;
    const why = this.#isStopped ? "the master is shutting down" : "it may have run out of memory";
    return new SkeinError("overloaded", `The history reader process on ${master} exited: ${why}.`, {
      hint: "Query another master, or specify a shorter time range.",
      retryAfter: 5,
    });
  }
}

/** Returns a function that stops listening. */
function whenLeft(signal: AbortSignal | undefined, act: () => void): () => void {
  signal?.addEventListener("abort", act);
  return () => signal?.removeEventListener("abort", act);
}

/** Gives a process the lowest CPU priority, and makes it the first to be killed when memory runs out. */
function putLast(pid: number): void {
  const steps = [
    () => setPriority(pid, constants.priority.PRIORITY_LOW),
    () => writeFileSync(`/proc/${pid}/oom_score_adj`, "1000"),
  ];
  for (const step of steps) {
    try {
      step();
    } catch {
      // The process has ended already, or this system is not Linux.
    }
  }
}

function lineIsFull(): SkeinError {
  const message = `${pastLimits.pastQuestionsMax} history queries are already waiting.`;
  return new SkeinError("overloaded", message, { hint: "Retry in 5 s.", retryAfter: 5 });
}

function gotNoTurn(): SkeinError {
  const message = `This query waited ${pastLimits.pastTurnMs / 1_000} s behind other history queries.`;
  return new SkeinError("overloaded", message, {
    hint: "Retry, or query another master.",
    retryAfter: 5,
  });
}

/** This error is not retryable, because the same question would take as long again. */
function tookTooLong(): SkeinError {
  const seconds = pastLimits.pastAnswerMs / 1_000;
  return new SkeinError("too_large", `The history query timed out after ${seconds} s.`, {
    hint: "Specify a shorter time range, or query a less busy master.",
  });
}
