import { expect, test } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { plainSpec } from "../cluster.fixture.ts";
import { GangCluster } from "../gangs/gangs.fixture.ts";

const use = { runMs: 200, cpuMs: 190, peakBytes: 2 ** 33 };

test.each([
  ["outcomes", {}],
  ["attemptFailed", { retry: { ...plainSpec.retry, attempts: 2 } }],
  ["memberEnded", { gang: true }],
] as const)("the entry %s has facts, and only once", (kind, spec) => {
  const cluster = new GangCluster().hosts(2);
  const job = cluster.submit({ spec, tasks: 2 });
  const cache = { key: { code: "a", input: "b" } };
  cluster.endWith(job, 0, { code: endReasons.outOfMemory.code, facts: { use, cache } });
  const kept = [{ task: 0, attempt: 1, use, outOfMemory: true }];
  expect(cluster.entries.filter((one) => one.kind === kind).map((one) => "facts" in one)).toEqual([
    true,
  ]);
  expect(cluster.seen("facts").flatMap(({ facts }) => facts)).toEqual(kept);
  cluster.report(1, job, [{ task: 0, attempt: 1, code: endReasons.outOfMemory.code }]);
  expect(cluster.seen("facts")).toEqual([]);
});
