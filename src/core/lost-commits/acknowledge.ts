// Decides the acknowledgement of lost commits: for all queues, for one, or for the retries of ended jobs (X31).

import { noteAsked, type Actor } from "../audit.ts";
import { checkLevel } from "../masters/feature-level.ts";
import { levelOf } from "../masters/level-table.ts";
import { refuse, type Answer } from "../refusal.ts";
import type { State } from "../state.ts";
import { forkAt } from "../alerts/lost-commits.ts";
import { lostCommitsAlert, alertKey } from "../alerts/alert.ts";
import { emit, type Turn } from "../turn.ts";
import { isOpenFor } from "./commit-loss.ts";
import { reportLostCommits } from "./withhold.ts";

export interface LossScope {
  /** The index of the first lost batch. */
  readonly batch: number | "all";
  readonly queue?: string | undefined;
  /** States only that no job was retried in the lost span, and releases nothing. */
  readonly retries?: boolean | undefined;
}

export interface AcknowledgeLossRequest extends LossScope {
  readonly kind: "acknowledgeLoss";
}

/** Idempotent, because the request may be delivered twice. */
export function acknowledgeLoss(
  turn: Turn,
  request: AcknowledgeLossRequest & { readonly actor?: Actor | undefined },
): Answer<{ batches: readonly number[] }> {
  const { queue = null, retries, actor } = request;
  const isPartial = retries || queue !== null;
  const what = "acknowledging a part of the lost commits";
  const tooOld = isPartial && checkLevel(turn.state, levelOf("lossNarrowed"), what);
  const found = tooOld || findLosses(turn.state, request);
  if (!found.ok) return found;
  reportLostCommits(turn);
  const part = retries ? " for retries" : queue === null ? "" : ` for queue ${queue}`;
  for (const batch of found.batches) {
    const hasChanged = isPartial ? narrow(turn, batch, queue) : endAlert(turn, batch);
    if (hasChanged && actor) noteAsked(turn, { actor, what: "acknowledgeLoss", on: batch + part });
  }
  return found;
}

/** The batches of the losses that a request is about, oldest first. */
export function findLosses(
  state: State,
  { batch, queue, retries }: LossScope,
): Answer<{ batches: readonly number[] }> {
  if (queue !== undefined && retries)
    return refuse("invalid", "Retries cannot be acknowledged for only one queue.");
  if (queue !== undefined && !state.queues.has(queue))
    return refuse("not_found", `There is no queue "${queue}".`, {
      hint: "`skein journal acknowledge --dry-run` shows the queues of the jobs that are held back.",
    });
  const { known } = state.losses;
  // An alert that began below level 11 has no `CommitLoss` record.
  const alerts = [...state.alerts.values()].filter(({ name }) => name === lostCommitsAlert);
  // A statement about retries often follows the acknowledgement, but says nothing about the spans of past losses.
  const latest = retries ? known.at(-1) : undefined;
  const batches = new Set([
    ...known.flatMap((loss) =>
      batch !== "all" || loss === latest || !loss.isAcknowledged ? loss.batch : [],
    ),
    ...alerts.map(({ about }) => Number(about)),
  ]);
  if (batch === "all") return { ok: true, batches: [...batches] };
  if (batches.has(batch) || forkAt(state, String(batch))?.loss?.isAcknowledged)
    return { ok: true, batches: [batch] };
  return refuse("not_found", `No lost commits have been reported at batch ${batch}.`, {
    hint: "`skein status` shows the lost commits that have not been acknowledged.",
  });
}

function narrow(turn: Turn, batch: number, queue: string | null): boolean {
  const loss = turn.state.losses.known.find((one) => one.batch === batch);
  if (!loss || (queue === null ? loss.hasNoRetries : !isOpenFor(loss, queue))) return false;
  emit(turn, { kind: "lossNarrowed", v: 1, batch, queue });
  return true;
}

function endAlert(turn: Turn, batch: number): boolean {
  const open = turn.state.alerts.get(alertKey({ name: lostCommitsAlert, about: String(batch) }));
  if (!open) return false;
  const facts = { ...open.facts, isAcknowledged: true };
  emit(turn, { kind: "troubleSet", v: 2, ...open, facts, until: Math.max(open.since, turn.wall) });
  return true;
}
