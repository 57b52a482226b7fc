import { beforeEach, expect, test, vi } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import { attempts } from "../../core/flows/flows.fixture.ts";
import { ordered, SettlingCluster } from "../../core/settling/settling.fixture.ts";
import type { Job } from "../../core/state.ts";
import { undoable } from "../../core/undos/undos.fixture.ts";
import type { JobSpec } from "../../protocol/model.ts";
import { WatchedWaits } from "./watched-waits.ts";

let cluster: SettlingCluster;
let waits: WatchedWaits;
const newWaits = () =>
  new WatchedWaits(() => cluster.state, { isStarted: () => true, onReport() {} });
beforeEach(() => {
  cluster = new SettlingCluster(assertState);
  waits = newWaits();
});

type Wait = readonly [Job, Job];
const submit = (spec: Partial<JobSpec> = {}) => cluster.submit({ spec });
const keyed = (key: string) => submit(ordered(key));

function report([from, to]: Wait): string | undefined {
  const verdict = waits.report({ job: from.number }, to.number);
  return typeof verdict === "object" ? verdict.code : verdict;
}

/** Each returns the waits that lead from the holder of the key "a" back to it. */
const cycles: Record<string, (holder: Job) => Wait[]> = {
  "three keys"(holder) {
    const [b, c] = [keyed("b"), keyed("c")];
    return [
      [holder, keyed("b")],
      [b, keyed("c")],
      [c, keyed("a")],
    ];
  },
  "jobs without keys"(holder) {
    const [x, y] = [submit(), submit()];
    return [
      [holder, x],
      [x, y],
      [y, keyed("a")],
    ];
  },
  "a dependency and an invoked child"(holder) {
    const parent = submit();
    const next = submit({ after: [{ job: parent.id, mode: "all", on: "ended" }] });
    return [
      [holder, next],
      [cluster.invoked(parent, "child"), keyed("a")],
    ];
  },
  "an undo"(holder) {
    const failed = submit({ ...undoable, unique: "u" });
    cluster.fail(failed);
    return [
      [holder, submit({ task: "trip", unique: "u" })],
      [cluster.undoOf(failed), keyed("a")],
    ];
  },
};

test.each(Object.entries(cycles))(
  "each leader refuses only the wait that closes a cycle through %s",
  (_, create) => {
    const cycle = create(keyed("a"));
    const watched = cycle.map(() => "watched");
    for (let term = 0; term < 2; term++) {
      expect(cycle.map(report)).toEqual(watched);
      expect(cycle.map(report)).toEqual(watched.with(-1, "cannot_wait"));
      cluster.reload();
      waits = newWaits();
    }
  },
);

test("an abandoned wait closes no cycle, until it is resumed", () => {
  const [a, b] = [keyed("a"), keyed("b")];
  const first: Wait = [a, keyed("b")];
  const second: Wait = [b, keyed("a")];
  report(first);
  // These outlast a pruning.
  expect(new Set(Array<Wait>(1_100).fill(second).map(report))).toEqual(new Set(["watched"]));
  expect([first, second].map(report)).toEqual(["watched", "cannot_wait"]);
});

test("a wait that involves no ordered key is not watched", () => {
  keyed("a");
  expect(report([submit(), submit()])).toBeUndefined();
});

test("a check does not follow a long chain to its end, and still finds a cycle beside it", () => {
  cluster = new SettlingCluster(() => {});
  const [a, b] = [keyed("a"), keyed("b")];
  let last = submit();
  for (let i = 0; i < 3_000; i++)
    last = submit({ after: [{ job: last.id, mode: "all", on: "ended" }] });
  using lookups = vi.spyOn(cluster.state.jobs, "get");
  expect(report([a, last])).toBe("watched");
  expect(lookups.mock.calls.length).toBeLessThan(1_500);
  const cycle: Wait[] = [
    [a, keyed("b")],
    [b, keyed("a")],
  ];
  expect([...cycle, ...cycle].map(report).indexOf("cannot_wait")).toBe(3);
});

test("a wait that was repeated and then abandoned does not fail the other job's next attempt", () => {
  const [a, b] = [keyed("a"), submit({ ...ordered("b"), ...attempts(2) })];
  const first: Wait = [a, keyed("b")];
  const second: Wait = [b, keyed("a")];
  for (const wait of [first, second, first]) report(wait);
  cluster.fail(b);
  cluster.wait(1);
  expect(cluster.phases(b)).toBe("running");
  expect([second, first, second].map(report)).toEqual(["watched", "watched", "cannot_wait"]);
});

test("an attempt awaits a job until it withdraws the wait, or either of them ends", () => {
  const [waiter, a, b, c] = [submit(attempts(2)), submit(), submit(), submit()];
  const first = { job: waiter.number, task: 0, attempt: 1 };
  const awaited = () => [...waits.awaitedBy(waiter.number, 0)];
  for (const { number } of [a, b, c]) waits.report(first, number);
  expect(awaited()).toEqual([a.number, b.number, c.number]);
  waits.withdraw(first, a.number);
  cluster.fail(b);
  expect(awaited()).toEqual([c.number]);
  cluster.fail(waiter);
  cluster.wait(1);
  expect(awaited()).toEqual([]);
  // The requests of the first attempt may arrive late.
  waits.report(first, a.number);
  waits.report({ ...first, attempt: 2 }, c.number);
  waits.withdraw(first, c.number);
  expect(awaited()).toEqual([c.number]);
});
