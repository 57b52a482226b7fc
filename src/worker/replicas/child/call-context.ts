// The `ctx` argument of a task's `run` in a call. Job, task and attempt are those of the replica.

import { checkMethods } from "../../../options/checker/check-call.ts";
import { removedMembers } from "../../../options/checker/removed-names.ts";
import { contextSignatures, logSignatures } from "../../../options/context-signatures.ts";
import { correctionOf } from "../../../options/limit-uses.ts";
import {
  RetryAfter,
  type RetryAfterOptions,
  type RetryTime,
} from "../../../options/retry-after.ts";
import type { Labels } from "../../../protocol/model.ts";
import { taskLog } from "../../slots/child/process-scope.ts";
import type { SlotTaskLog } from "../../slots/child/slot-scope.ts";
import type { SlotFiles } from "../../slots/child/slot-files.ts";
import type { SlotSkein } from "../../slots/child/slot-skein.ts";
import { makeAssignable } from "../../slots/common/assignable.ts";
import { SlotGang } from "../../slots/gang/gang.ts";
import type { ReplicaOrder } from "../wire.ts";
import { SkeinError } from "../../../protocol/errors.ts";

/** A replica's access to stored files and to the masters. */
export interface ReplicaAccess {
  readonly files: SlotFiles;
  readonly skein: SlotSkein["skein"];
}

const checkedLog = checkMethods({ ...taskLog }, logSignatures, "ctx.log.");

export class CallContext {
  readonly name: string;
  readonly job: string;
  readonly task: number;
  readonly attempt: number;
  readonly fence: number;
  readonly labels: Labels;
  readonly worker: string;
  readonly setup: unknown;
  readonly traceparent: string | undefined;
  /** A call has no queue, and runs once. */
  readonly queue = "";
  readonly tenant: string | undefined = undefined;
  readonly failures = 0;
  readonly maxAttempts = 1;
  readonly #receivedWall = Date.now();
  readonly log: SlotTaskLog = checkedLog;
  /** All calls share the replica's connection. */
  readonly skein: SlotSkein["skein"];
  readonly #files: SlotFiles;
  /** Created lazily, because most calls never read their signal. */
  #controller: AbortController | undefined;
  #gang: SlotGang | undefined;

  constructor(
    order: ReplicaOrder,
    { files, skein }: ReplicaAccess,
    { name, setup }: { readonly name: string; readonly setup: unknown },
    traceparent: unknown,
  ) {
    this.name = name;
    this.job = order.job;
    this.task = order.task;
    this.attempt = order.attempt;
    this.fence = order.fence;
    this.labels = order.labels;
    this.worker = order.worker;
    this.setup = setup;
    this.traceparent = typeof traceparent === "string" ? traceparent : undefined;
    this.#files = files;
    this.skein = skein;
  }

  get id(): string {
    return this.job;
  }

  get enqueuedAt(): Date {
    return new Date(this.#receivedWall);
  }

  /** Aborted when the caller leaves, or `timeouts.run` is over. */
  get signal(): AbortSignal {
    return (this.#controller ??= new AbortController()).signal;
  }

  /** An error is returned to the caller, and the call is never retried because of it. */
  get isLastAttempt(): boolean {
    return true;
  }

  retryAfter(when: RetryTime, options?: RetryAfterOptions): Error {
    return new RetryAfter(when, options, Date.now());
  }

  /** A call has no next attempt that could resume from a checkpoint. */
  get checkpoint(): () => Promise<void> {
    return async () => {};
  }

  get lastCheckpoint(): () => Promise<undefined> {
    return async () => undefined;
  }

  /** No later attempt could read a recorded step, so the step's function is simply called. */
  get step(): (name: string, act: () => unknown) => Promise<unknown> {
    return async (_name, act) => act();
  }

  /** Unavailable, because a gateway may resend a call, and nothing identifies it as the same call. */
  get stepKey(): (name: string) => never {
    return () => {
      throw new SkeinError(
        "invalid",
        "A service call has no job, so ctx.stepKey has no stable key.",
        {
          hint: "Have the caller pass a key in the input, or run the task as a job.",
        },
      );
    };
  }

  /** Limits apply only to jobs, so a call has no cost to correct. */
  get setCost(): (limit: unknown, cost: unknown) => void {
    return (limit, cost) => void correctionOf(limit, cost);
  }

  get emit(): (value: unknown) => never {
    return () => {
      throw new SkeinError("invalid", "A service call has no job, so ctx.emit has no stream.", {
        hint: "Run the task as a job, or return a streamed response from a `fetch` handler.",
      });
    };
  }

  get unrecorded(): (run: () => unknown) => Promise<unknown> {
    return async (run) => run();
  }

  get sleep(): () => Promise<never> {
    return cannotWait;
  }

  get waitFor(): () => Promise<never> {
    return cannotWait;
  }

  get stopWaiting(): () => Promise<never> {
    return cannotWait;
  }

  get invoke(): () => Promise<never> {
    return cannotWait;
  }

  get invokeAll(): () => Promise<never> {
    return cannotWait;
  }

  get invokeAllSettled(): () => Promise<never> {
    return cannotWait;
  }

  /** A call runs alone. */
  get gang(): SlotGang {
    return (this.#gang ??= new SlotGang());
  }

  get isAborted(): boolean {
    return this.#controller?.signal.aborted === true;
  }

  abort(reason: string): void {
    (this.#controller ??= new AbortController()).abort(new DOMException(reason, "AbortError"));
  }

  /** Nobody watches the progress of a call. */
  progress(): void {}

  put(): Promise<never> {
    const why = "ctx.put works only in jobs, because call results are not stored";
    return Promise.reject(new Error(`${why}. Return the bytes instead`));
  }

  get kept(): (name: string) => Promise<unknown> {
    return (name) => this.#files.kept(name);
  }
}

makeAssignable(CallContext.prototype);
checkMethods(CallContext.prototype, contextSignatures, "ctx.");
Object.defineProperties(CallContext.prototype, removedMembers("ctx"));

async function cannotWait(): Promise<never> {
  throw new SkeinError("cannot_wait", "A service call cannot be suspended, so it cannot wait.", {
    hint: "Run the task as a job, or enqueue a job from the call.",
  });
}
