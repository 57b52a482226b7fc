import fc from "fast-check";
import { expect, test } from "vitest";
import { stalledIn, type NodeStatus } from "./wait-graph.ts";

const size = 7;
const node = fc.nat(size - 1);
const standing = fc.oneof(
  { weight: 4, arbitrary: fc.record({ waitsFor: fc.array(node, { minLength: 1, maxLength: 2 }) }) },
  fc.record({
    is: fc.constantFrom("moving", "notDue", "stuck"),
    waitsFor: fc.array(node, { maxLength: 1 }),
  }),
);

test("a node is stalled if nothing that it reaches moves, and it reaches something stuck or nothing that is not due", () => {
  const graphs = fc.array(standing, { minLength: size, maxLength: size });
  const property = fc.property(graphs, (graph: NodeStatus<number>[]) => {
    const statusOf = (one: number) => graph[one] ?? {};
    const stalled = stalledIn({ statusOf, compare: (a, b) => a - b }, graph.keys());
    for (const start of graph.keys()) {
      const reached = new Set([start]);
      for (const one of reached) statusOf(one).waitsFor?.forEach((next) => reached.add(next));
      const all = (is: string) => [...reached].filter((one) => statusOf(one).is === is);
      const [stuck, cause] = [all("stuck"), stalled.get(start)];
      if (all("moving").length > 0) expect(cause).toBeUndefined();
      else if (stuck.length > 0)
        expect(cause).toEqual({ node: Math.min(...stuck), isCycle: false });
      else if (all("notDue").length > 0) expect(cause).toBeUndefined();
      else expect([cause?.isCycle, reached.has(cause?.node ?? -1)]).toEqual([true, true]);
    }
  });
  fc.assert(property, { numRuns: 1_000 });
});

test("a deadlock is blamed on one of its members, and not on an older node that only waits for it", () => {
  const waitsFor = [[1], [2], [1]];
  const statusOf = (one: number) => ({ waitsFor: waitsFor[one] ?? [] });
  const stalled = stalledIn({ statusOf, compare: (a, b) => a - b }, [0]);
  expect(stalled.get(0)).toEqual({ node: 1, isCycle: true });
});
