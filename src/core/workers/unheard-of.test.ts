import { describe, expect, it } from "vitest";
import { encodeOutcomes } from "../../protocol/outcome-block.ts";
import { Cluster } from "../cluster.fixture.ts";
import { isUnknownToJournal } from "./unheard-of.ts";

const bytes = (task: number, attempt: number) =>
  encodeOutcomes([{ task, attempt, code: 0, micros: 1, logBytes: 0, value: new Uint8Array([49]) }]);

/** One worker runs two tasks of job 1 while a third task waits. Another worker has none. */
function running() {
  const cluster = new Cluster();
  const worker = cluster.worker("w", { cpu: 2_000 });
  const job = cluster.submit({ tasks: 3 });
  expect(cluster.letters(job)).toBe("aar");
  const says = (more: Partial<Parameters<typeof isUnknownToJournal>[1]>, id = "w") =>
    isUnknownToJournal(cluster.state, {
      info: { id, incarnation: `${id}-1` },
      held: [],
      recorded: 0,
      reports: [],
      ...more,
    });
  const ends = (number: number, task: number, attempt: number) => ({
    reports: [{ blocks: [{ job: number, bytes: bytes(task, attempt) }], returned: [] }],
  });
  const holds = (number: number, task: number, attempt: number) => ({
    held: [{ job: number, first: task, count: 1, attempt }],
  });
  return { cluster, worker, job, says, ends, holds };
}

describe("a worker that does not name the newest batch it has seen", () => {
  it("is of this journal while it holds and reports what it was given", () => {
    const { says, ends, holds } = running();
    expect([says({}), says(ends(1, 0, 1)), says(holds(1, 1, 1))]).toEqual([false, false, false]);
  });

  it("is ahead of the journal when it knows a job or an attempt that never was", () => {
    const { says, ends, holds } = running();
    const told = [ends(2, 0, 1), holds(2, 0, 1), ends(1, 2, 1), holds(1, 0, 2), ends(1, 7, 1)];
    expect(told.map((what) => says(what))).toEqual(told.map(() => true));
  });

  it("is ahead of the journal when it knows an attempt that another worker has", () => {
    const { cluster, says, ends, holds } = running();
    cluster.worker("other");
    expect([says(ends(1, 0, 1), "other"), says(holds(1, 0, 1), "other")]).toEqual([true, true]);
  });

  it("is ahead of the journal when more of its reports are recorded than this journal has", () => {
    const { cluster, worker, job, says } = running();
    cluster.report(worker, job, [{ task: 0 }]);
    expect([says({ recorded: 1 }), says({ recorded: 2 })]).toEqual([false, true]);
  });

  it("may know what has ended, was tried again elsewhere, or has left the state", () => {
    const { cluster, worker, job, says, ends } = running();
    cluster.report(worker, job, [{ task: 0 }]);
    cluster.lose(worker);
    cluster.worker("other", { cpu: 9_000 });
    expect([says(ends(1, 0, 1)), says(ends(1, 1, 1))]).toEqual([false, false]);
    cluster.state.jobs.delete(1);
    expect(says(ends(1, 1, 1))).toBe(false);
  });
});
