// The public types of limits on calls.

/** What a limit applies to. Without `per`, all its calls in the cluster share it. */
export type LimitScope = "tenant" | "key" | undefined;

/** The options of `defineLimit`. A limit needs a concurrency, a rate or both. */
export type LimitOptions<Per extends LimitScope = LimitScope> = {
  /** Letters, digits and _ . : @ # -. Limits with the same name are one limit, also in different apps. */
  readonly name: string;
  /** Gives each tenant or each key an allowance of its own. Jobs without a tenant share one. */
  readonly per?: Per;
  /** The maximum number of calls that run at the same time. */
  readonly concurrency?: number | undefined;
  /** The maximum total cost in any period of this length, such as "500/1m". A call costs 1 by default. */
  readonly rate?: string | undefined;
} & ({ readonly concurrency: number } | { readonly rate: string });

/** A limit from `defineLimit`. Pass it in the `uses` of tasks and steps. */
export interface Limit<Per extends LimitScope = LimitScope> {
  readonly kind: "limit";
  readonly name: string;
  readonly per: Per;
  readonly concurrency: number | undefined;
  readonly rate: string | undefined;
}

/** An item of `uses`: a limit, optionally with a cost against its rate. A limit per key also needs the key. */
export type LimitUse<Cost = number, Key = string | number> =
  | Limit<"tenant" | undefined>
  | LimitWithOptions<Cost, Key>;

export type LimitWithOptions<Cost, Key> =
  | { readonly limit: Limit<"tenant" | undefined>; readonly cost?: Cost; readonly key?: undefined }
  | { readonly limit: Limit<"key">; readonly key: Key; readonly cost?: Cost };
