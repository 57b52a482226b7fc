// The oracle for `once` steps. Their provider has no idempotency keys, so every call is a post.

import { has, type Order } from "./customers.ts";
import type { Desk, Findings } from "./desk.ts";
import { entriesOf, type Entry } from "./providers.ts";

export function* checkPosts(desk: Desk, ledger: readonly Entry[]): Findings {
  const posts = entriesOf("post", ledger);
  for (const [i, post] of posts.entries()) {
    const { order, step, key, isOnce } = post;
    if (!isOnce || desk.was(order, "rewound")) continue;
    // Each run of an order from its start has an undo of its own.
    const next = posts
      .slice(i + 1)
      .find(
        (other) =>
          other.step === step &&
          (step === "announce" ? other.order.id === order.id : other.key === key),
      );
    if (next && !desk.wasWarned(post, i, posts.indexOf(next)))
      yield ["posted twice", order, `${step} by ${post.job} and ${next.job}`];
    if (isMarked("untold", key, ledger)) yield ["undo not told", order, `${step} by ${post.job}`];
  }
  for (const { what, key, order } of entriesOf("mark", ledger)) {
    if (what === "told" && !isMarked("reached", key, ledger))
      yield ["false alarm", order, "its undo was told of a step that the task never reached"];
  }
}

/** Whether a retry in bulk may have to start a post over, and must then be refused. */
export function mayRepeatPost(order: Order, ledger: readonly Entry[]): boolean {
  const last = entriesOf("mark", ledger).findLast(
    (mark) => mark.order.id === order.id && (mark.what === "reached" || mark.what === "passed"),
  );
  return last !== undefined && (last.what === "reached" || has(order.customer, "undo"));
}

function isMarked(what: string, key: string, ledger: readonly Entry[]): boolean {
  return entriesOf("mark", ledger).some((mark) => mark.what === what && mark.key === key);
}
