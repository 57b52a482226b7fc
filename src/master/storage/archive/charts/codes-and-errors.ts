// Two summaries of a job's attempts: how each task ended, and which errors occurred.

import { decodeOutcomes, outcomeItem, storedBit } from "../../../../protocol/outcome-block.ts";
import type { ErrorGroup, ErrorGroups } from "../archive.ts";
import { attemptStateOf } from "../ended-attempts.ts";
import { describeError } from "../error-kinds.ts";
import type { EndRows, ChartBuilder } from "./ends.ts";

function plain(code: number): number {
  return code & ~storedBit;
}

// ── how each task ended ──────────────────────────────────────────────────────────────────

export const noCode = 255;

/** An end reason's code for each of the tasks 0 … count - 1; `noCode` where none is recorded. */
export function codesChart(count: number): ChartBuilder<Uint8Array> {
  const codes = new Uint8Array(count).fill(noCode);
  return {
    take(_worker, task, _attempt, _start, _end, code, isOutcome) {
      // The outcome that was recorded first wins.
      if (isOutcome && codes[task] === noCode) codes[task] = code;
    },
    done: () => codes,
  };
}

// ── which errors occurred ────────────────────────────────────────────────────────────────

/** Beyond this many groups, new errors are counted under "(others)". */
const groupsMax = 200;

/** Groups failed and lost attempts by error, including those that were retried. */
export function errorsOf(rows: EndRows, scanMax: number): ErrorGroups {
  const groups = new Map<string, ErrorGroup & { count: number }>();
  let looked = 0;
  const take = (code: number, value: Uint8Array | null, first: ErrorGroup["first"]): boolean => {
    const state = attemptStateOf(plain(code));
    // Canceled and returned attempts are not errors.
    if (state !== "failed" && state !== "lost") return true;
    if (looked === scanMax) return false;
    looked++;
    const { reason, detailed: message, kind } = describeError(code, value);
    const fingerprint = groups.has(kind) || groups.size < groupsMax ? kind : `${reason}: (others)`;
    const group = groups.get(fingerprint);
    if (group) group.count++;
    else groups.set(fingerprint, { fingerprint, reason, message, count: 1, first });
    return true;
  };
  const done = () => ({
    groups: [...groups.values()].sort((a, b) => b.count - a.count),
    looked,
    complete: looked < scanMax,
  });
  for (const { wall, worker, block } of rows.blocks()) {
    const columns = decodeOutcomes(block);
    for (let i = 0; i < columns.count; i++) {
      if (plain(columns.codes[i] ?? 0) === 0) continue;
      const { task, attempt, code, value } = outcomeItem(columns, i);
      if (!take(code, value, { task, attempt, worker, at: wall })) return done();
    }
  }
  for (const { task, attempt, worker, code, error, ended } of rows.attempts()) {
    if (!take(code, error, { task, attempt, worker, at: ended })) return done();
  }
  return done();
}
