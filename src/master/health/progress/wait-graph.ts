// Judges a graph in which each node waits for others. It knows nothing about jobs.
//
// A node is stalled unless something that it waits for, directly or not, is moving. It is also not stalled if it waits
// for something that is not due, and for nothing that is stuck. So a cycle with no way out is stalled.
//
// Each node is visited once, however many others wait for it.

export interface NodeStatus<Node> {
  /** Absent if that depends only on what it waits for. */
  readonly is?: "moving" | "notDue" | "stuck" | undefined;
  readonly waitsFor?: readonly Node[];
}

export interface Cause<Node> {
  readonly node: Node;
  /** Nothing is stuck by itself, and `node` is only the first of those that wait for each other. */
  readonly isCycle: boolean;
}

export interface Graph<Node> {
  readonly statusOf: (node: Node) => NodeStatus<Node>;
  /** If there are several causes, the first in this order is reported. */
  readonly compare: (a: Node, b: Node) => number;
}

/** Returns the stalled nodes among `starts` and all that they wait for. */
export function stalledIn<Node>(
  { statusOf, compare }: Graph<Node>,
  starts: Iterable<Node>,
): Map<Node, Cause<Node>> {
  const waiters = new Map<Node, Node[]>();
  for (const start of starts) waiters.set(start, []);
  const sources = { moving: [] as Node[], notDue: [] as Node[], stuck: [] as Node[] };
  // The loop also visits the nodes that it adds.
  for (const node of waiters.keys()) {
    const { is, waitsFor = [] } = statusOf(node);
    if (is) sources[is].push(node);
    for (const awaited of waitsFor) {
      const known = waiters.get(awaited);
      if (known) known.push(node);
      else waiters.set(awaited, [node]);
    }
  }
  const judged = new Set<Node>();
  /** Returns the source and all that wait for it, except those that an earlier call has judged. */
  const behind = (source: Node) => {
    const reached = judged.has(source) ? [] : [source];
    judged.add(source);
    for (const node of reached) {
      for (const waiter of waiters.get(node) ?? []) {
        if (!judged.has(waiter)) reached.push(waiter);
        judged.add(waiter);
      }
    }
    return reached;
  };
  const stalled = new Map<Node, Cause<Node>>();
  const blame = (nodes: readonly Node[], isCycle: boolean) => {
    for (const node of nodes.toSorted(compare))
      for (const waiter of behind(node)) stalled.set(waiter, { node, isCycle });
  };
  sources.moving.forEach(behind);
  blame(sources.stuck, false);
  sources.notDue.forEach(behind);
  blame(inCycles(waiters, judged), true);
  return stalled;
}

/** Every node that is left waits for a cycle. This strips those that are not needed to close one. */
function inCycles<Node>(waiters: ReadonlyMap<Node, readonly Node[]>, judged: Set<Node>): Node[] {
  const left = [...waiters.keys()].filter((node) => !judged.has(node));
  const awaited = new Map(left.map((node) => [node, [] as Node[]]));
  const waiterCounts = new Map(left.map((node) => [node, 0]));
  for (const node of left) {
    const own = (waiters.get(node) ?? []).filter((waiter) => awaited.has(waiter));
    for (const waiter of own) awaited.get(waiter)?.push(node);
    waiterCounts.set(node, own.length);
  }
  const outside = new Set(left.filter((node) => waiterCounts.get(node) === 0));
  for (const node of outside) {
    for (const next of awaited.get(node) ?? []) {
      const count = (waiterCounts.get(next) ?? 0) - 1;
      waiterCounts.set(next, count);
      if (count === 0) outside.add(next);
    }
  }
  return left.filter((node) => !outside.has(node));
}
