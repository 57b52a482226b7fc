// The types and checks for limits on calls, as they appear in manifests, specs and the requests of steps (S19).

import type { LimitDeclaration, PausedLimit, TaskUse } from "../model.ts";

export type { LimitDeclaration, PausedLimit, TaskUse };

/** A step's use of a limit. The cost defaults to 1, and only a per-key limit has a key. */
export interface StepUse {
  readonly limit: LimitDeclaration;
  readonly cost?: number | undefined;
  readonly key?: string | undefined;
}

/** An attempt's request to the leader about limits. `name` is the step's name, or empty for the task's own limits. */
export type LimitAsk = { readonly type: "limit"; readonly name: string } & (
  | {
      readonly action: "take";
      readonly uses: readonly StepUse[];
      /** Set if the limit had capacity for this call earlier, but the attempt was too late to use it. */
      readonly isBack?: true | undefined;
    }
  /** With `sent`, the call has been running for `sendingMs`. With `release`, it has ended. */
  | { readonly action: "sent" | "release" }
  | { readonly action: "cost"; readonly limit: string; readonly cost: number }
  | { readonly action: "pause"; readonly paused: PausedLimit; readonly ms?: number | undefined }
);

/**
 * The time that a function is given to send its request, or undefined if no limit has a rate. A call counts against a
 * rate from its grant until one period after this time has elapsed or the call has ended. A delay between the grant and
 * the request therefore cannot make calls reach the provider in a burst.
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

/** The fault for a call that needs a limit whose concurrency an ancestor holds. `holder` names that ancestor. */
export function heldFault(holder: string, limit: string, taker: string): LimitFault {
  return {
    message: `${holder} already holds the concurrency of limit ${limit}, so ${taker} could wait for it forever.`,
    hint: "Use the limit only where the call is made, or define a second limit.",
  };
}

/**
 * The fault for a step that uses a limit of its own task. A resumed task takes its own limits first, so it could use up
 * the step's capacity every time.
 */
export function reusedFault(limit: string, taker: string): LimitFault {
  return {
    message: `This task already uses limit ${limit}, so ${taker} could wait for it forever.`,
    hint: "Remove the limit from the task's uses, and keep it on the steps that make the calls.",
  };
}
