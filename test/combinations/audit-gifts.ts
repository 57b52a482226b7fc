// The oracle for the children of `ctx.skein`. An order notes a wish before each submit, under its own idempotency key,
// so a deliberate restart has new wishes. Each wish must produce exactly one gift.

import { has } from "./customers.ts";
import type { Desk, Findings } from "./desk.ts";
import { isStanding, standing, type Entry, type EntryOf } from "./providers.ts";

export function* checkGift(desk: Desk, gift: EntryOf<"gift">, before: readonly Entry[]): Findings {
  const { order, friend } = gift;
  if (desk.was(order, "rewound", "resent")) return;
  // A failed step keeps its key, even if `--from` discards its children.
  if (desk.was(order, "discarded") && has(order.customer, "submitsInSteps")) return;
  const forFriend = (kind: Entry["kind"]) =>
    standing(kind, order, before).filter((entry) => "friend" in entry && entry.friend === friend);
  const gifts = forFriend("gift");
  const last = gifts.at(-1);
  if (!last || gifts.length < forFriend("wish").length) return;
  const text = `${friend} got ${last.key} and ${gift.key}, ${circumstancesOf(desk, last, gift)}`;
  yield ["child repeated", order, text];
}

/** This only explains a fault, and decides nothing. */
function circumstancesOf(desk: Desk, first: Entry, second: EntryOf<"gift">): string {
  const [child, again] = [desk.seen.get(first.job), desk.seen.get(second.job)];
  if (!child?.childOf || !again?.childOf) return "from jobs with unknown parents";
  const rounds = desk.customer.gifts?.rounds.filter((one) => one.friends.includes(second.friend));
  const isTolerated = child.state === "failed" && rounds?.every(({ isTolerant }) => isTolerant);
  const failure = isTolerated ? "a tolerated failure" : "a failure";
  const outcome = `after ${child.state === "succeeded" ? "a success" : failure}`;
  if (child.childOf.job !== again.childOf.job)
    return `${outcome}, in a retry ${desk.bulkRetries.has(again.childOf.job) ? "in bulk" : "by id"}`;
  if (child.priority !== again.priority) return `${outcome}, with changed options`;
  return `${outcome}, in a replay`;
}

/** A shipment lists what the order believes about its gifts. */
export function* checkReceipts(
  desk: Desk,
  { order, receipts = [], noted }: EntryOf<"ship">,
  before: readonly Entry[],
): Findings {
  if (desk.was(order, "rewound")) return;
  const wanted = order.customer.gifts?.rounds.flatMap(({ friends }) => friends) ?? [];
  const friends = receipts.map(({ friend }) => friend);
  if (String(friends.toSorted()) !== String(wanted.toSorted()))
    yield ["child lost", order, `outcomes for ${friends.join(", ") || "nobody"}`];

  const keys = receipts.flatMap(({ sent, bounced }) => sent ?? bounced ?? []);
  const shared = keys.find((key, i) => keys.indexOf(key) < i);
  if (shared) yield ["child lost", order, `two submits share ${shared}`];

  for (const { friend, owner, sent } of receipts) {
    if (sent === undefined) continue;
    const wishedAt = before.findIndex((entry) => entry.kind === "wish" && entry.owner === owner);
    const isOwn = before
      .slice(wishedAt)
      .some((entry) => entry.kind === "gift" && entry.key === sent && entry.friend === friend);
    if (!isOwn) yield ["child lost", order, `${sent} was not sent for this submit`];
    else if (!isStanding(sent, before)) yield ["child lost", order, `${sent} was undone`];
  }

  if (noted && noted.first !== noted.now && !desk.was(order, "discarded"))
    yield ["outcome changed", order, `noted "${noted.first}", and later saw "${noted.now}"`];
}
