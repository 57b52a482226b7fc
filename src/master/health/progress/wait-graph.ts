// A graph in which each node waits for others. It knows nothing about jobs.
//
// Every question is answered for all nodes at once, in one pass, however many nodes wait for the same one.

export interface NodeStatus<Node> {
  /** Absent if that depends only on what it waits for. */
  readonly is?: "moving" | "stuck" | "retrying" | "notDue" | undefined;
  readonly waitsFor?: readonly Node[];
}

export interface Verdict<Node> {
  readonly is: NonNullable<NodeStatus<Node>["is"]> | "cycle";
  /** The node that decides. In a cycle, it is the first of those that wait for each other. */
  readonly node: Node;
}

export interface Graph<Node> {
  readonly statusOf: (node: Node) => NodeStatus<Node>;
  /** If there are several causes, the first in this order is reported. */
  readonly compare: (a: Node, b: Node) => number;
}

/** A node gets the first of these that applies to it or to anything that it waits for, directly or not. */
const precedence = ["moving", "stuck", "retrying", "notDue"] as const;

export class WaitGraph<Node> {
  readonly #waiters = new Map<Node, Node[]>();
  readonly #statuses = new Map<Node, NodeStatus<Node>>();
  readonly #verdicts = new Map<Node, Verdict<Node>>();

  /** Visits `starts` and all that they wait for. */
  constructor({ statusOf, compare }: Graph<Node>, starts: Iterable<Node>) {
    const waiters = this.#waiters;
    for (const start of starts) waiters.set(start, []);
    // The loop also visits the nodes that it adds.
    for (const node of waiters.keys()) {
      const status = statusOf(node);
      this.#statuses.set(node, status);
      for (const awaited of status.waitsFor ?? []) {
        const known = waiters.get(awaited);
        if (known) known.push(node);
        else waiters.set(awaited, [node]);
      }
    }
    const decide = (is: Verdict<Node>["is"], nodes: readonly Node[]) => {
      for (const node of nodes.toSorted(compare)) this.#spread(this.#verdicts, node, { is, node });
    };
    const all = [...waiters.keys()];
    for (const is of precedence)
      decide(
        is,
        all.filter((node) => this.statusOf(node).is === is),
      );
    decide(
      "cycle",
      inCycles(
        waiters,
        all.filter((node) => !this.#verdicts.has(node)),
      ),
    );
  }

  statusOf(node: Node): NodeStatus<Node> {
    return this.#statuses.get(node) ?? {};
  }

  verdictOf(node: Node): Verdict<Node> | undefined {
    return this.#verdicts.get(node);
  }

  /** Returns a lazy lookup of the greatest value among a node and all that it waits for. */
  greatest(
    valueOf: (node: Node) => number | undefined,
  ): (start: Node) => { readonly node: Node; readonly value: number } | undefined {
    let found: Map<Node, { node: Node; value: number }> | undefined;
    return (start) => {
      if (found) return found.get(start);
      found = new Map();
      const valued = [...this.#waiters.keys()].flatMap((node) => {
        const value = valueOf(node);
        return value === undefined ? [] : { node, value };
      });
      for (const one of valued.toSorted((a, b) => b.value - a.value))
        this.#spread(found, one.node, one);
      return found.get(start);
    };
  }

  /** Gives the answer to the source and all that wait for it, except those that already have one. */
  #spread<T>(answers: Map<Node, T>, source: Node, answer: T): void {
    const reached = [source];
    for (const node of reached) {
      if (answers.has(node)) continue;
      answers.set(node, answer);
      for (const waiter of this.#waiters.get(node) ?? []) reached.push(waiter);
    }
  }
}

/** Every remaining node waits for a cycle, directly or not. This removes the nodes that are not needed to close a cycle. */
function inCycles<Node>(
  waiters: ReadonlyMap<Node, readonly Node[]>,
  left: readonly Node[],
): Node[] {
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
