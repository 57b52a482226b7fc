// The record of a tenant's erasure, and its entries (A20).

import type { JobNumber } from "../../protocol/ids.ts";
import type { JobSpec } from "../../protocol/model.ts";

export interface ErasureTarget {
  readonly tenant: string;
  /** Set if only this app's jobs are erased. */
  readonly app: string | null;
}

export interface ErasedCounts {
  readonly jobs: number;
  readonly schedules: number;
  readonly outboxRows: number;
}

/** Records are replaced and never changed, so a reader may keep one. */
export interface Erasure extends ErasureTarget {
  /** The newest job when the erasure began. The tenant's later jobs are the work of its undos. */
  readonly upTo: JobNumber;
  readonly waivesUndos: boolean;
  /** The keys of the latest calls that have asked for it. A repeat of such a call erases nothing more. */
  readonly calls: readonly string[];
  readonly erased: ErasedCounts;
  readonly beganTime: number;
  /** Null while it is under way. */
  readonly ended: { readonly time: number; readonly wall: number } | null;
}

export interface ErasureSet {
  readonly kind: "erasureSet";
  readonly v: 1;
  readonly erasure: Erasure;
}

export interface ErasuresForgotten {
  readonly kind: "erasuresForgotten";
  readonly v: 1;
  readonly keys: readonly string[];
}

/** The key in `state.erasures`. An app's name has no line feed. */
export function erasureKey({ tenant, app }: ErasureTarget): string {
  return `${app ?? ""}\n${tenant}`;
}

export function covers(
  target: ErasureTarget,
  { tenant, code }: Pick<JobSpec, "tenant" | "code">,
): boolean {
  if (tenant !== target.tenant) return false;
  return target.app === null || (code.kind === "app" && code.app === target.app);
}
