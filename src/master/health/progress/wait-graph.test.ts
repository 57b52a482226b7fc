import * as fc from "fast-check";
import { expect, test } from "vitest";
import { WaitGraph, type NodeStatus } from "./wait-graph.ts";

const size = 7;
const node = fc.nat(size - 1);
const standing = fc.oneof(
  { weight: 4, arbitrary: fc.record({ waitsFor: fc.array(node, { minLength: 1, maxLength: 2 }) }) },
  fc.record({
    is: fc.constantFrom("moving", "notDue", "retrying", "stuck"),
    waitsFor: fc.array(node, { maxLength: 1 }),
  }),
);

test("a node is judged by the first status in the order of precedence that it reaches, and otherwise is in a cycle", async () => {
  const graphs = fc.array(standing, { minLength: size, maxLength: size });
  const property = fc.property(graphs, (graph: NodeStatus<number>[]) => {
    const statusOf = (one: number) => graph[one] ?? {};
    const judged = new WaitGraph({ statusOf, compare: (a, b) => a - b }, graph.keys());
    for (const start of graph.keys()) {
      const reached = new Set([start]);
      for (const one of reached) statusOf(one).waitsFor?.forEach((next) => reached.add(next));
      const all = (is: string) => [...reached].filter((one) => statusOf(one).is === is);
      const is = ["moving", "stuck", "retrying", "notDue"].find((one) => all(one).length > 0);
      const verdict = judged.verdictOf(start);
      if (is) expect(verdict).toEqual({ is, node: Math.min(...all(is)) });
      else expect([verdict?.is, reached.has(verdict?.node ?? -1)]).toEqual(["cycle", true]);
      expect(judged.greatest((one) => one)(start)?.value).toBe(Math.max(...reached));
    }
  });
  await fc.assert(property, { numRuns: 1_000 });
});

test("a deadlock is blamed on one of its members, and not on an older node that only waits for it", () => {
  const waitsFor = [[1], [2], [1]];
  const statusOf = (one: number) => ({ waitsFor: waitsFor[one] ?? [] });
  const judged = new WaitGraph({ statusOf, compare: (a, b) => a - b }, [0]);
  expect(judged.verdictOf(0)).toEqual({ node: 1, is: "cycle" });
});
