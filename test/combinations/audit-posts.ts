// The oracle for `once` steps. Their provider has no idempotency keys, so every call that it does not refuse is a post.

import { exempt } from "../exemptions.ts";
import { has, type Order } from "./customers.ts";
import type { Desk, Findings, Loss } from "./desk.ts";
import { entriesOf, type Entry, type EntryOf } from "./providers.ts";

type Post = EntryOf<"post">;

/** The leader knows within this time that a job has reached its post. */
const listedMs = 500;

export function* checkPosts(desk: Desk, ledger: readonly Entry[]): Findings {
  for (const post of entriesOf("post", ledger)) {
    yield* checkRepeat(desk, post, ledger);
    yield* checkUndo(desk, post, ledger);
  }
  for (const loss of desk.losses) yield* checkHold(desk, loss, ledger);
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
  if (exempt("once repeated by id", desk.wasWarned(post, i, posts.indexOf(next)))) return;
  const loss = desk.lossOf(post);
  if (loss && next.at >= loss.restoredAt) {
    if (exempt("unreported loss", !loss.acknowledged)) return;
    if (exempt("acknowledged loss", next.at >= (loss.acknowledged?.at ?? Infinity))) return;
    // Code without `once` asks nobody.
    if (exempt("lost work", !next.isOnce)) return;
  }
  const text = `${step} by ${post.job} and ${next.job}`;
  yield ["posted twice", order, isOnce ? text : `${text}, which added once`];
}

function* checkUndo(desk: Desk, post: Post, ledger: readonly Entry[]): Findings {
  const { order, step, key, isOnce, job } = post;
  const denial = markOf("untold", key, ledger);
  if (!denial || (!isOnce && !has(order.customer, "addedOnce"))) return;
  if (!desk.areLostTogether(post, denial)) {
    if (exempt("lost work", desk.isLost(denial) && denial.at < post.at)) return;
    const loss = desk.lossOf(post);
    if (loss && exempt("unreported loss", !loss.acknowledged)) return;
    if (loss && exempt("begun is incomplete", !order.customer.posting?.asks)) return;
  }
  yield ["undo not told", order, `${step} by ${job}${isOnce ? "" : ", before it had once"}`];
}

/** Until a loss is acknowledged, no earlier order posts, and no undo of a task that has posted runs. */
function* checkHold(desk: Desk, loss: Loss, ledger: readonly Entry[]): Findings {
  const { backupAt, restoredAt, acknowledged } = loss;
  if (!acknowledged) return;
  const posts = entriesOf("post", ledger).filter(({ isOnce }) => isOnce);
  const known = posts.filter((post) => post.at < backupAt && !desk.isLost(post));
  for (const entry of ledger) {
    const { at, order, job, task } = entry;
    if (at <= restoredAt || at >= acknowledged.at || order.placedAt > restoredAt) continue;
    if (entry.kind === "post" && entry.isOnce) yield ["loss ignored", order, `${job} has posted`];
    if (known.some((post) => task === `${post.task}/undo`))
      yield ["loss ignored", order, `the undo ${job} has run`];
    const isWaiting =
      entry.kind === "mark" && entry.what === "reached" && at < acknowledged.at - listedMs;
    const isReleased = posts.some((post) => post.job === job && post.at >= acknowledged.at);
    if (isWaiting && isReleased && !acknowledged.jobs.includes(job))
      yield ["loss ignored", order, `${job} was released without being listed`];
  }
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
