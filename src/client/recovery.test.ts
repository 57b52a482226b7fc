import { expect, test, vi } from "vitest";
import type { BulkView } from "../protocol/routes/bulk-view.ts";
import { offersRestart, planRecovery, runRecovery } from "./recovery.ts";

test("a recovery does not wait for an undo that needs an operator, and says what it waits for", async () => {
  const undo = { of: "a", task: 0, job: "b", state: "waiting", waitsFor: "a person" } as const;
  const items = [{ id: "a", ok: false, undos: [undo] }];
  const ask = async (): Promise<BulkView> => ({ matched: 1, done: 0, dryRun: true, items });
  const onWait = vi.fn();
  const plan = await planRecovery(ask, { ids: ["a"] }, {});
  const { undos } = await runRecovery(ask, plan, { onWait, timeoutMs: 1_000 });
  expect(undos).toMatchObject([{ outcome: "unfinished", message: "It is waiting for a person." }]);
  expect(onWait).not.toHaveBeenCalled();
});

test("a restart is not offered for an undone job that needs another remedy", () => {
  const job = { id: "a", ok: false, undone: true } as const;
  const offers = (hint?: string) =>
    offersRestart({ dryRun: true, undos: [], jobs: [{ ...job, hint }], note: undefined }, {});
  expect([offers(), offers("Use --force.")]).toEqual([true, false]);
});
