import { describe, expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { endReasons, type EndReason } from "../../../protocol/model.ts";
import { encodeOutcomes } from "../../../protocol/outcome-block.ts";
import type { State } from "../../../core/state.ts";
import { WorkerEnds } from "./worker-ends.ts";

/** The task name of each job, by job number. */
const state = {
  jobs: new Map([
    [1, { spec: { task: "shade", code: { kind: "function" } } }],
    [2, { spec: { task: "encode", code: { kind: "function" } } }],
    [3, { spec: { task: "charge", code: { kind: "app" } } }],
  ]),
  workers: new Map(
    ["v1", "v2", "v2"].map((version, at) => [at + 1, { info: { app: { version } } }]),
  ),
} as unknown as State;

function world() {
  const clock = new HandClock(1_700_000_000_000);
  const ends = new WorkerEnds(clock);
  const end = (job: number, worker: number, count: number, { code }: EndReason) => {
    const items = Array.from({ length: count }, (_, task) => ({
      ...{ task, attempt: 1, code, micros: 1, logBytes: 0, value: new Uint8Array(0) },
    }));
    ends.performed(state, [{ kind: "outcomes", job, worker, block: encodeOutcomes(items) }]);
    clock.pass(1_000);
  };
  return { clock, ends, end };
}
const { succeeded, error, cancelled } = endReasons;

describe("a worker that fails what others do well", () => {
  test("is named, with the figures of both", () => {
    const { ends, end } = world();
    end(1, 1, 99, succeeded);
    end(1, 1, 1, error);
    end(1, 2, 2, succeeded);
    end(1, 2, 48, error);
    expect(ends.of(1)).toEqual({ lastHour: { ended: 100, failed: 1 }, fault: null });
    expect(ends.of(2)).toEqual({
      lastHour: { ended: 50, failed: 48 },
      fault:
        "failed 48 of 50 attempts in the last hour; on other workers, 1 of 100 of the same tasks failed",
    });
  });

  test("is still named after a success, if the others worked before its last failure", () => {
    const { clock, ends, end } = world();
    end(1, 1, 50, succeeded);
    clock.pass(900_000);
    end(1, 1, 30, succeeded);
    end(1, 2, 48, error);
    end(1, 2, 2, succeeded);
    end(1, 1, 20, succeeded);
    expect(ends.of(2).fault).toContain("on other workers, 0 of 80");
  });

  test("is forgiven after an hour", () => {
    const { clock, ends, end } = world();
    end(1, 1, 20, succeeded);
    end(1, 2, 20, error);
    expect(ends.of(2).fault).not.toBeNull();
    clock.pass(3_600_000);
    expect(ends.of(2)).toEqual({ lastHour: { ended: 0, failed: 0 }, fault: null });
  });
});

describe("a worker is not blamed", () => {
  test("for a bad deploy, unless the same version works elsewhere", () => {
    const { ends, end } = world();
    end(3, 1, 500, succeeded);
    end(3, 2, 40, error);
    expect(ends.of(2).fault).toBeNull();
    end(3, 3, 40, succeeded);
    expect(ends.of(2).fault).toContain("on other workers, 0 of 40");
  });

  test("for a job that fails everywhere", () => {
    const { ends, end } = world();
    for (const worker of [1, 2]) end(1, worker, 50, error);
    expect([ends.of(1).fault, ends.of(2).fault]).toEqual([null, null]);
  });

  test.each([0, 900_000])("for an outage, if another joins %i ms after it", (laterMs) => {
    const { clock, ends, end } = world();
    end(1, 1, 50, error);
    clock.pass(laterMs);
    end(1, 2, 50, succeeded);
    end(1, 1, 50, succeeded);
    expect(ends.of(1)).toEqual({ lastHour: { ended: 100, failed: 50 }, fault: null });
  });

  test("for bad luck, if few attempts have ended", () => {
    const { ends, end } = world();
    end(1, 1, 10, succeeded);
    end(1, 2, 10, succeeded);
    end(1, 2, 5, error);
    expect(ends.of(2).fault).toBeNull();
  });

  test("for a few failures among many successes", () => {
    const { ends, end } = world();
    end(1, 1, 5_000, succeeded);
    end(1, 2, 1_000, succeeded);
    end(1, 2, 30, error);
    expect(ends.of(2).fault).toBeNull();
  });

  test("for getting most of a task that often fails everywhere", () => {
    const { ends, end } = world();
    end(1, 1, 1_000, succeeded);
    end(1, 2, 10, succeeded);
    for (const reason of [succeeded, error]) {
      end(2, 1, 10, reason);
      end(2, 2, 100, reason);
    }
    expect(ends.of(2).fault).toBeNull();
  });

  test("for a job that nobody else has tried", () => {
    const { ends, end } = world();
    end(1, 1, 100, succeeded);
    end(2, 2, 50, error);
    expect(ends.of(2)).toEqual({ lastHour: { ended: 50, failed: 50 }, fault: null });
  });

  test("for attempts that were cancelled", () => {
    const { ends, end } = world();
    end(1, 1, 100, succeeded);
    end(1, 2, 50, cancelled);
    expect(ends.of(2).lastHour).toEqual({ ended: 0, failed: 0 });
  });
});
