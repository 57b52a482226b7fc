// The requests that a slot sends to its worker on fd 3, about stored files and its task token. Each gets one response.
//
// A task can write to that pipe too. The worker therefore validates every request, and never writes to a path that
// the slot has chosen.

import type { JobEnvironment } from "../../../protocol/compute/environment.ts";
import type { FileRef } from "../../../protocol/data/values.ts";
import type { UnstoredReason } from "../../../protocol/compute/cache.ts";
import type { TaskError } from "../../../protocol/model.ts";

export interface Questions {
  /** Bytes for the slot's own code to read. The answer's file exists until the slot sends `read`. */
  readonly need: { readonly file: FileRef; readonly from: number; readonly to: number };
  /** The same, for a slot without a disk, or for a small file. */
  readonly bytes: Questions["need"];
  /** A file or an unpacked folder for the task's code. It exists until the attempt or the slot ends. */
  readonly path: {
    readonly file: FileRef;
    readonly mode?: number | undefined;
    readonly until: "attempt" | "slot";
  };
  /** Stores a file that is directly in the slot's folder. The worker moves the file out of that folder. */
  readonly put: { readonly path: string };
  readonly kept: { readonly name: string };
  readonly pass: object;
  /** The task token of the app. This question belongs to no attempt. */
  readonly appPass: object;
  /** Keeps the result out of the cache. Nobody waits for the answer. */
  readonly uncacheable: { readonly why: UnstoredReason };
  /**
   * With `bytes`, the disk has no space for that many bytes, and the response comes after a pause. With `stall`, this
   * is a notification, and the slot does not wait for the response.
   */
  readonly wait: { readonly bytes?: number; readonly stall?: Stall | null };
  /** The attempt continues after a sleep, so its timeouts start again. Nobody waits for the answer. */
  readonly woken: object;
  /** The run timeout must not abort this step within its own timeout. Null ends the extension, and gets no answer. */
  readonly extend: { readonly step: string; readonly timeoutMs: number | null };
  /** The attempt has failed, but a step that has timed out is still running, so it must be aborted. Nobody waits for the answer. */
  readonly overdue: { readonly code: number; readonly error: TaskError };
}

/** An attempt waits for something that is not its own work. The slot repeats this, and sends null at the end. */
export interface Stall {
  /** How long the wait has lasted. */
  readonly forMs: number;
  /** A step is running or waits to be recorded, so ending the attempt would repeat it. */
  readonly isInStep: boolean;
  /** A clause for `skein why`. It is absent while the wait may be just a slow response. */
  readonly why?: string | undefined;
  /** A call is waiting for room, which other jobs must make. */
  readonly awaitsRoom?: boolean;
}

/** An extension outlasts its step's timeout by this much, which covers recording the start and the outcome. */
export const extensionMarginMs = 1_000;

/** A slot reports a wait once it has lasted this long, so that ordinary requests cost no message. */
export const stallNoticeMs = 200;

export interface Answers {
  /** `offset` is the position in the stored file of the first byte at `path`. */
  readonly need: { readonly path: string; readonly offset: number };
  readonly bytes: Uint8Array;
  readonly path: string;
  readonly put: { readonly hash: string; readonly size: number };
  /** JSON with tags, or null if nothing has that name. */
  readonly kept: Uint8Array | null;
  readonly pass: TaskToken;
  readonly appPass: TaskToken;
  readonly wait: null;
  readonly woken: null;
  readonly extend: null;
  readonly overdue: null;
  readonly uncacheable: null;
}

/** What an attempt needs to talk to the masters itself. */
export interface TaskToken {
  /** Its children inherit this. */
  readonly environment?: JobEnvironment | undefined;
  /** An address on this machine that leads to the leader. */
  readonly url: string;
  readonly token: string;
  /** The hash of a function's bundle, from which its children run. */
  readonly bundle?: string | undefined;
  /** When the order of this attempt arrived, if it was fresh (Q2). */
  readonly freshWall?: number | undefined;
}

export type Question = {
  [Kind in keyof Questions]: { kind: Kind } & Questions[Kind];
}[keyof Questions];

export interface SlotQuestion {
  readonly kind: "question";
  readonly id: number;
  readonly seq: number;
  readonly question: Question;
}

/** The slot no longer needs the path that a `need` gave it. */
export interface SlotRead {
  readonly kind: "read";
  readonly path: string;
}

export interface Refusal {
  readonly name: string;
  readonly message: string;
  readonly hint?: string;
  readonly code?: string;
  readonly final?: true;
}

export type SlotAnswer = { readonly kind: "answer"; readonly id: number } & (
  | { readonly value: Answers[keyof Answers] }
  | { readonly refusal: Refusal }
);
