// Limits on calls, as manifests, specs and the requests of steps have them (S19).

import type { LimitDeclaration, PausedLimit, TaskUse } from "../model.ts";

export type { LimitDeclaration, PausedLimit, TaskUse };

/** What a step asks of a limit. The cost defaults to 1, and only a limit per key has a key. */
export interface StepUse {
  readonly limit: LimitDeclaration;
  readonly cost?: number | undefined;
  readonly key?: string | undefined;
}

/** What an attempt tells the leader about limits. `name` is that of the step, or empty for the task's own. */
export type LimitAsk = { readonly type: "limit"; readonly name: string } & (
  | {
      readonly action: "take";
      readonly uses: readonly StepUse[];
      /** Its turn came earlier, but the attempt was too late for it. */
      readonly isBack?: true | undefined;
    }
  /** With `sent`, the call has been running for `sendingMs`. With `release`, it has ended. */
  | { readonly action: "sent" | "release" }
  | { readonly action: "cost"; readonly limit: string; readonly cost: number }
  | { readonly action: "pause"; readonly paused: PausedLimit; readonly ms?: number | undefined }
);

/**
 * The time that a function gets to send its request. A call counts against a rate from its grant until one period after
 * this time or its end, so no delay in between can crowd the calls that a provider sees. Undefined without a rate.
 */
export function sendingMs(uses: readonly Pick<TaskUse, "limit">[]): number | undefined {
  const periods = uses.flatMap(({ limit }) => limit.rate?.perMs ?? []);
  return periods.length === 0 ? undefined : Math.ceil(Math.min(...periods, 4_000) / 4);
}

/** The names of the input's fields that costs and keys come from. */
export function useFieldsOf(uses: readonly TaskUse[] = []): string[] {
  const sources = uses.flatMap(({ cost, key }) => [cost, key]);
  return sources.flatMap((source) => (typeof source === "object" ? source.from : []));
}

export function isSameLimit(a: LimitDeclaration, b: LimitDeclaration): boolean {
  const hasSameRate = a.rate?.count === b.rate?.count && a.rate?.perMs === b.rate?.perMs;
  return hasSameRate && a.concurrency === b.concurrency && a.per === b.per;
}

export interface LimitFault {
  readonly message: string;
  readonly hint: string;
}

export function costFault({ name, rate }: LimitDeclaration, cost: number): LimitFault | undefined {
  if (!rate || cost <= rate.count) return undefined;
  return {
    message: `A cost of ${cost} can never fit into limit ${name}, which allows ${rate.count} per period.`,
    hint: "Split the call, or raise the limit's rate.",
  };
}

/** `holder` names an ancestor. */
export function heldFault(holder: string, limit: string, taker: string): LimitFault {
  return {
    message: `${holder} already holds the concurrency of limit ${limit}, so ${taker} could wait for it forever.`,
    hint: "Use the limit only where the call is made, or define a second limit.",
  };
}

/** A task that resumes for its step takes its own limits first, so it could use up the room each time. */
export function reusedFault(limit: string, taker: string): LimitFault {
  return {
    message: `This task already uses limit ${limit}, so ${taker} could wait for it forever.`,
    hint: "Remove the limit from the task's uses, and keep it on the steps that make the calls.",
  };
}
