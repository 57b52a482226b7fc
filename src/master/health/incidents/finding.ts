// A finding is one thing that went wrong: a leader that ended, lost workers, or an alert.

import type { FactsOf } from "../../../protocol/model/alerts.ts";
import type { Facts } from "../../../protocol/model/cluster.ts";
import { oldAlertFacts } from "../../old-messages.ts";
import type { Position } from "../../../protocol/outcome-stream.ts";
import { listed } from "../../../text/format.ts";

export interface Finding {
  /** An alert's name, or WorkerLost, LeaderLost or LeaderSilent. */
  readonly kind: string;
  readonly about: readonly string[];
  readonly text: string;
  readonly since: number;
  /** Null while it continues. */
  readonly until: number | null;
  /** When it was last seen, if it has stopped and its end is not recorded yet. */
  readonly stopped?: number | undefined;
  /** The time in which it began, for grouping. It is a span if the journal was silent meanwhile. */
  readonly began: readonly [first: number, last: number];
  /** The rows that recorded it, and those of everything that it has absorbed. */
  readonly rows: readonly Position[];
  /** When the last of its beginnings was recorded. */
  readonly recorded: number;
  readonly proof: readonly string[];
  /** The text of an alert, and the command that `skein status` suggested for it. */
  readonly alertText?: string;
  readonly hint?: string | null;
  /** What the journal has of an alert's facts. Read them with `factsOf`. */
  readonly facts?: Facts | undefined;
  /** What became of a leader or a worker. */
  readonly fate?: LeaderEnd;
  /** Another master took over from this leader. */
  readonly wasReplaced?: boolean;
  /** The standbys that went down with a leader. */
  readonly alsoDown?: readonly string[];
  /** When that leader or worker was back, or null if it is not. */
  readonly back?: number | null;
  /** These workers were hosted, so none of them is expected back under its id. */
  readonly isHosted?: boolean;
  /** No master stood by: when this leader died, or while this master was away. */
  readonly noStandby?: "before" | "meanwhile";
}

/**
 * `died`: its process exited. `silent`: it stopped responding, but its process is alive. `gone`: either of the two.
 * `all`: every master's process exited. `journal`: masters were alive, but none of them could write.
 */
export type LeaderEnd = "died" | "silent" | "gone" | "all" | "journal";

/** The facts of an alert with this name. An old alert has only some of them, and another finding has none. */
export function factsOf<Name extends keyof FactsOf>(
  {
    kind,
    facts,
    alertText = "",
    hint = null,
  }: Pick<Finding, "kind" | "facts" | "alertText" | "hint">,
  name: Name,
): Partial<FactsOf[Name]> {
  // The cast is safe, because the health check for this name wrote the facts.
  return (kind === name ? (facts ?? oldAlertFacts(name, alertText, hint)) : {}) as Partial<
    FactsOf[Name]
  >;
}

export function hasNewCode(finding: Finding): boolean {
  return factsOf(finding, "TaskFailing").hasNewCode === true;
}

/** Whether the finding is about one failing worker that cannot be compared with another. */
export function isUncomparable(finding: Finding): boolean {
  return finding.about.length === 1 && factsOf(finding, "WorkerFailing").isCompared === false;
}

/** Makes `others` a part of `root`, which then continues as long as any of them. */
export function absorb(root: Finding, others: readonly Finding[]): Finding {
  const all = [root, ...others];
  return {
    ...root,
    since: Math.min(...all.map(({ since }) => since)),
    until: endOf(all),
    stopped: stopOf(all),
    began: [Math.min(...all.map(({ began }) => began[0])), root.began[1]],
    rows: all.flatMap(({ rows }) => rows),
    recorded: Math.max(...all.map(({ recorded }) => recorded)),
    proof: all.flatMap(({ proof }) => proof),
  };
}

export function endOf(findings: readonly Finding[]): number | null {
  const end = Math.max(...findings.map(({ until }) => until ?? Infinity));
  return end === Infinity ? null : end;
}

/** When the last of them stopped, or undefined if one continues. */
export function stopOf(findings: readonly Finding[]): number | undefined {
  const end = Math.max(...findings.map(({ until, stopped }) => until ?? stopped ?? Infinity));
  return end === Infinity ? undefined : end;
}

export function isOngoing({ until, stopped }: Finding): boolean {
  return until === null && stopped === undefined;
}

/** "Worker w3", or "3 workers (w1, w2, w3)". */
export function named(what: "Worker" | "Master", ids: readonly string[]): string {
  return ids.length === 1
    ? `${what} ${listed(ids)}`
    : `${ids.length} ${what.toLowerCase()}s (${listed(ids)})`;
}
