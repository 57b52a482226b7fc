// A master's responses during the recovery of four orders. One was not undone, one has a failed undo that then
// succeeds, one has an undo that a later job has overtaken, and one was cancelled after it had failed.

import type { BulkItem, BulkView } from "../../protocol/routes/bulk-view.ts";

export interface RecoveryRequest {
  readonly ids?: readonly string[];
  readonly dryRun?: boolean;
  readonly restartUndone?: boolean;
}

const idOf = (prefix: string) => prefix.padEnd(16, "0");
const [plain, owing, stuck, cancelled] = [idOf("a1"), idOf("a2"), idOf("a3"), idOf("a4")];
const [undo, overtaken] = [idOf("b2"), idOf("b3")];
const refusal = (message: string) => ({ ok: false, code: "conflict", message });
const namesOf = (id: string) => ({ callerId: `order-${id.charAt(1)}`, tenant: "acme" });
const failedUndo = (of: string, job: string) => [
  { of, ...namesOf(of), task: 0, job, state: "failed" as const },
];

export function recoveryRound({ ids, dryRun = false, restartUndone }: RecoveryRequest): BulkView {
  const undone = (id: string) => ({
    id,
    ...namesOf(id),
    undone: true as const,
    ...(restartUndone
      ? { ok: true }
      : refusal(`Job ${id} has an undo, so it can only start over.`)),
  });
  const stillOwed = refusal(`Job ${stuck} was not retried, because its undo has not succeeded.`);
  const all: BulkItem[] = [
    { id: plain, ok: true, warnings: ['It replays the error of step "notify".'] },
    { ...undone(owing), ...(!ids && { undos: failedUndo(owing, undo) }) },
    { ...undone(stuck), undos: failedUndo(stuck, overtaken), ...(!dryRun && stillOwed) },
    {
      id: cancelled,
      cancelled: true,
      ...refusal(`Job ${cancelled} was cancelled after it had failed.`),
    },
    { id: undo, ok: true, isUndo: true },
    {
      id: overtaken,
      isUndo: true,
      hint: "If that is safe, use `skein job retry b3000000 --force`.",
      ...refusal(`Job ${overtaken} could now reverse the work of job ${idOf("c1")}.`),
    },
  ];
  const items = all
    .filter(({ id }) => ids?.includes(id) ?? true)
    .map((item) => (item.ok && !dryRun ? { ...item, job: `e${item.id.slice(1)}` } : item));
  const done = dryRun ? 0 : items.filter(({ ok }) => ok).length;
  return { matched: items.length, done, dryRun, items, upTo: 6 };
}
