// The result of a check: what was found and, for a problem, why it matters and how to fix it.

import type { HealthLevel } from "../../protocol/health.ts";

export type Level = HealthLevel | "unknown";

export interface CheckResult {
  /** A short name that must stay stable, because scripts select by it. */
  readonly check: string;
  readonly level: Level;
  readonly what: string;
  readonly why?: string | undefined;
  readonly todo?: string | undefined;
}

export function ok(check: string, what: string): CheckResult {
  return { check, level: "ok", what };
}

/** The check could not run, which is not a problem in itself. */
export function unknown(check: string, what: string, todo?: string): CheckResult {
  return { check, level: "unknown", what, todo };
}

export function warn(check: string, what: string, why: string, todo: string): CheckResult {
  return { check, level: "warn", what, why, todo };
}

export function bad(check: string, what: string, why: string, todo: string): CheckResult {
  return { check, level: "bad", what, why, todo };
}

export function worstOf(results: readonly CheckResult[]): HealthLevel {
  if (results.some(({ level }) => level === "bad")) return "bad";
  return results.some(({ level }) => level === "warn") ? "warn" : "ok";
}

/** A result whose level is a judgement of protocol/health.ts. It has advice only if it is a problem. */
export function judged(
  level: HealthLevel,
  found: Required<Omit<CheckResult, "level">>,
): CheckResult {
  const { check, what, why, todo } = found;
  return level === "ok" ? ok(check, what) : { check, level, what, why, todo };
}

export const ntp = "Synchronize every machine's clock with NTP.";
