// What the SDK knows about the attempt that it runs in, when it is that attempt's `ctx.skein`.

import type { Client, Transport } from "../../client/index.ts";
import type { OutageTolerance } from "../../client/wait.ts";
import type { StoredFile } from "../../files/stored-file.ts";
import type { JobEnvironment } from "../../protocol/compute/environment.ts";
import type { FileRef } from "../../protocol/data/values.ts";
import type { Task } from "../task.ts";

/** A slot provides this. */
export interface Parent {
  /** The address through which the leader is reached, and the attempt's task token. */
  readonly url: string;
  readonly token: string;
  /** Replaces the connections that the attempts of this process share. */
  readonly transport?: Transport | undefined;
  readonly traceparent: string | undefined;
  /**
   * Set while a master of 0.11.0 may lead. Such a master finds a child by the bytes of its input, which the newer
   * encoding of dates would change.
   */
  readonly sendsDatesAsText?: boolean | undefined;
  /** Aborted, with `attempt_over`, when the attempt ends or is aborted. */
  readonly over: AbortSignal;
  /**
   * Aborted once the response to a submit must no longer wait for its job's end, because an equal submit or the task's
   * success is waiting for that response.
   */
  readonly awaitsSubmits: AbortSignal;
  /** Called in the async context of a `run`, when its submit has a response or has failed. */
  readonly onSubmitted: () => void;
  /** Called when a master says that the attempt is over, which its worker may not know yet. */
  readonly onGivenUp: (error: Error) => void;
  /** Lets calls wait until an outage ends. It is undefined in a replica. */
  readonly patience: OutageTolerance | undefined;
  /** Delays the attempt's success until the change has been made or has failed. */
  readonly track: <T>(change: Promise<T>) => Promise<T>;
  /** The step in which the current call of `ctx.skein` was made, or `outsideSteps`. */
  readonly step: () => string;
  /** Called when the task learns that a job has not succeeded. */
  readonly onFailureSeen: (job: string) => void;
  /**
   * Returns the hash of the parent's bundle, or undefined if the task belongs to the parent's app.
   * @throws SkeinError `unknown_task`
   */
  readonly bundleOf: (task: Task<never, unknown>) => string | undefined;
  /** Only a hosted worker has this, because its children may belong to a process that has never started (U12). */
  readonly declareChild?:
    | ((client: Client, task: Task<never, unknown>) => Promise<void>)
    | undefined;
  /** The environment of the attempt's job, and what the definition of its task says about it. */
  readonly environment?: JobEnvironment | undefined;
  readonly definedEnvironment?: unknown;
  /** Makes files that are read through the worker, as those of the task's own input are. */
  readonly makeFile: (ref: FileRef) => StoredFile;
  /** Whether the attempt has stored this file with `ctx.put`. */
  readonly hasPut: (hash: string) => boolean;
  /** Reads such a file, even after an abort. */
  readonly readPut: (file: FileRef) => AsyncIterable<Uint8Array>;
}

/** Whether a later attempt may claim what this client submits (F2). A replica's jobs are never children. */
export function submitsChildren(client: Client): boolean {
  return client.hasPass === true && !process.env["SKEIN_SERVICE"];
}

/** Whether this process belongs to a command's attempt. Without `SKEIN_SLOT`, it is meant to behave as outside a task. */
export function isInCommand(): boolean {
  const { SKEIN_SLOT, SKEIN_INPUT, SKEIN_SERVICE } = process.env;
  return Boolean(SKEIN_SLOT && SKEIN_INPUT) && !SKEIN_SERVICE;
}
