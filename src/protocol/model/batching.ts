// The batches of a task's inputs, as orders describe them, and the settings that rule them out.

import type { BatchSettings, TaskUse } from "../model.ts";

/** Sent with the first attempt of a batch. The batch's other attempts follow in the same message. */
export interface BatchOrder<Input = Uint8Array> {
  /** With the members, it determines the idempotency key. It is the same in every run of the batch. */
  readonly seed: string;
  readonly members: readonly OrderedMember<Input>[];
  readonly mixesTenants: boolean;
}

export interface OrderedMember<Input = Uint8Array> {
  readonly jobId: string;
  readonly task: number;
  /** The id of its enqueue, or "". */
  readonly callerId: string;
  readonly tenant?: string | undefined;
  /** The source of the member's own idempotency key, if that is not its job and task (Q13). */
  readonly origin?: { readonly seed: string; readonly task: number } | undefined;
  /** Set if the member has no attempt in this run, so that its outcome is discarded. */
  readonly input?: Input | undefined;
}

const ofInputPrefix = Array.from('{"isOfInput":true', (character) => character.charCodeAt(0));

/** Whether the function of a batch has returned this error for one input. `error` is the JSON of a `TaskError`. */
export function isErrorOfInput(error: Uint8Array): boolean {
  return ofInputPrefix.every((byte, at) => error[at] === byte);
}

/**
 * The maximum number of inputs per call of a function with the `offered` settings, for jobs that were grouped under the
 * `used` settings (R12).
 */
export function batchSizeFor(
  offered: BatchSettings | undefined,
  used: BatchSettings | undefined,
): number {
  if (!offered) return 0;
  if (!used || (used.mixTenants && !offered.mixTenants)) return 1;
  return offered.keyFrom === undefined || offered.keyFrom === used.keyFrom ? offered.size : 1;
}

interface Batchable {
  readonly gang?: boolean | undefined;
  readonly undo?: boolean | undefined;
  readonly retry?: { readonly memoryMax?: unknown } | undefined;
  readonly needs?: { readonly amounts?: Readonly<Record<string, number>> | undefined } | undefined;
}

/** Returns the reason if a task or a job with these settings cannot run in batches. */
export function batchFault(spec: Batchable): { message: string; hint: string } | undefined {
  const cannot = (what: string, hint: string) => ({
    message: `A task with batch cannot ${what}.`,
    hint,
  });
  if (spec.undo) return cannot("have an undo", "Invoke it from a task that has the undo.");
  if (spec.gang) return cannot("be a gang", "Use only one of the two options.");
  if (spec.retry?.memoryMax !== undefined)
    return cannot("have retry.memoryMax", "Set needs.memory for a full batch.");
  const [other] =
    Object.entries(spec.needs?.amounts ?? {}).find(
      ([name, amount]) => amount > 0 && name !== "cpu" && name !== "memory",
    ) ?? [];
  return other === undefined
    ? undefined
    : cannot(`need ${other}`, "Choose its workers with needs.labels or a queue.");
}

/**
 * Returns a fault if the inputs of one batch might need different keys of a limit. One exhausted key could then block all
 * other inputs.
 */
export function batchUseFault(
  { keyFrom, mixTenants }: BatchSettings,
  uses: readonly TaskUse[],
): { message: string; hint: string } | undefined {
  for (const { limit, key } of uses) {
    if (limit.per === "tenant" && mixTenants) {
      const message = `A batch that mixes tenants cannot use limit ${limit.name}, which is per tenant.`;
      return {
        message,
        hint: "Remove mixTenants, or use that limit in the task that invokes this one.",
      };
    }
    if (typeof key === "object" && key.from !== keyFrom) {
      const message = `The inputs of a batch must agree on their key for limit ${limit.name}.`;
      return { message, hint: `Set batch.key to { from: ${JSON.stringify(key.from)} }.` };
    }
  }
  return undefined;
}
