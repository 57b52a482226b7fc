import { expect, test } from "vitest";
import type { JobSpec } from "../../protocol/model.ts";
import { FlowCluster } from "../flows/flows.fixture.ts";
import { refuse } from "../refusal.ts";

/** The only place is taken by a job of the task "campaign". */
function full(hasReserve = false) {
  const cluster = new FlowCluster();
  cluster.join("w");
  const sender = cluster.submit({ spec: { task: "campaign" } });
  const refusal = refuse("journal_full", "The disk is full.");
  cluster.fullStorage = () => ({ refusal, hasReserve });
  /** The outcomes of the first and the last of many calls. */
  const repeat = (spec: Partial<JobSpec>, outlive: boolean) => {
    const answers = Array.from({ length: 500 }, (_, n) =>
      cluster.tryChild(sender, { spec, outlive, body: String(n), waits: false }),
    );
    return [answers[0], answers.at(-1)].map((answer) => answer?.ok || answer?.code);
  };
  return { cluster, repeat };
}

test.each([
  ["enqueues", true],
  ["children", false],
])("on full storage, a task's %s wait once they are a backlog", (_, outlive) => {
  expect(full().repeat({ task: "mail" }, outlive)).toEqual([true, "journal_full"]);
});

test("a task may add to a backlog that it holds up until the storage's reserve is spent", () => {
  expect(full(true).repeat({ task: "campaign" }, true)).toEqual([true, true]);
  expect(full(false).repeat({ task: "campaign" }, true)).toEqual([true, "journal_full"]);
});

test("full storage refuses a new job, but not that of a hook", () => {
  const { cluster } = full();
  expect(cluster.trySubmit({})).toMatchObject({ code: "journal_full" });
  for (let n = 0; n < 500; n++)
    expect(cluster.trySubmit({ spec: { hook: "failures" } }).ok).toBe(true);
});
