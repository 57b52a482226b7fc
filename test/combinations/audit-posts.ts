// The oracle for `once` steps. Their provider has no idempotency keys, so every call that it does not refuse is a post.

import { exempt } from "../exemptions.ts";
import { has, type Order } from "./customers.ts";
import type { Desk, Findings } from "./desk.ts";
import { entriesOf, type Entry, type EntryOf } from "./providers.ts";

type Post = EntryOf<"post">;

export function* checkPosts(desk: Desk, ledger: readonly Entry[]): Findings {
  for (const post of entriesOf("post", ledger)) {
    yield* checkRepeat(desk, post, ledger);
    yield* checkUndo(desk, post, ledger);
  }
  for (const { what, key, order } of entriesOf("mark", ledger)) {
    // `mayHaveRun` promises only that its "no" is true.
    if (what === "told" && !desk.customer.posting?.asks && !markOf("reached", key, ledger))
      yield ["false alarm", order, "its undo was told of a step that the task never reached"];
    if (what === "told of a refusal")
      yield ["false alarm", order, "its undo was told of a start that was withdrawn"];
  }
}

function* checkRepeat(desk: Desk, post: Post, ledger: readonly Entry[]): Findings {
  const { order, step, key, isOnce } = post;
  const posts = entriesOf("post", ledger);
  const i = posts.indexOf(post);
  // Each run of an order from its start has an undo of its own.
  const next = posts
    .slice(i + 1)
    .find(
      (other) =>
        other.step === step &&
        (step === "announce" ? other.order.id === order.id : other.key === key),
    );
  if (!next) return;
  if (!isOnce) {
    // Under the older code, only a recorded success counts as a claim.
    const success = markOf("posted", key, ledger.slice(ledger.indexOf(post), ledger.indexOf(next)));
    if (!next.isOnce || !success) return;
    if (exempt("cut off", desk.mayBeUnrecorded(success, success.at))) return;
  }
  const isBetween = (one: Desk["reruns"][number]) =>
    one.order.id === order.id && one.until > i && one.from <= posts.indexOf(next);
  if (exempt("started over", !isOnce && desk.reruns.some(isBetween))) return;
  if (exempt("once added since", !isOnce && next.key !== key && wasUndone(desk, post, next)))
    return;
  // Whoever forces a retry must have been told what it repeats. Any other reason for a refusal names the job too.
  const names = [step, post.job.slice(0, 8)];
  const told = desk.forcedRetries
    .filter(isBetween)
    .flatMap(({ overruled }) => overruled.match(/`once`: [^.]*/g) ?? []);
  const isForced = told.some((list) => names.some((name) => list.includes(name)));
  if (exempt("forced", isForced)) return;
  const acknowledgedAt = desk.lossOf(post)?.acknowledgedAt?.orders ?? Infinity;
  if (exempt("acknowledged loss", next.at >= acknowledgedAt)) return;
  const text = `${step} by ${post.job} and ${next.job}`;
  yield ["posted twice", order, isOnce ? text : `${text}, which added once`];
}

/** Only then does an order or its child start over without a retry by id. */
function wasUndone(desk: Desk, { order, at }: Post, next: Post): boolean {
  return [...desk.endedUndos.values()].some((undo) => {
    const endedAt = Date.parse(undo.ended ?? "");
    const isBetween = at <= endedAt && endedAt <= next.at;
    return undo.state === "succeeded" && desk.orderOf(undo).id === order.id && isBetween;
  });
}

function* checkUndo(desk: Desk, post: Post, ledger: readonly Entry[]): Findings {
  const { order, step, key, isOnce, job } = post;
  const denial = markOf("untold", key, ledger);
  if (!denial || (!isOnce && !has(order.customer, "addedOnce"))) return;
  if (!desk.areLostTogether(post, denial)) {
    if (exempt("lost work", desk.isLost(denial) && denial.at < post.at)) return;
    const loss = desk.lossOf(post);
    if (loss && exempt("begun is incomplete", !order.customer.posting?.asks)) return;
  }
  yield ["undo not told", order, `${step} by ${job}${isOnce ? "" : ", before it had once"}`];
}

/** Whether a retry in bulk may have to start a post over, and must then be refused. */
export function mayRepeatPost(order: Order, ledger: readonly Entry[]): boolean {
  const last = entriesOf("mark", ledger).findLast(
    (mark) => mark.order.id === order.id && (mark.what === "reached" || mark.what === "passed"),
  );
  return last !== undefined && (last.what === "reached" || has(order.customer, "undo"));
}

function markOf(what: EntryOf<"mark">["what"], key: string, ledger: readonly Entry[]) {
  return entriesOf("mark", ledger).find((mark) => mark.what === what && mark.key === key);
}
