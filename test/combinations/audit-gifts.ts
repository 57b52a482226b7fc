// The oracle for the children of `ctx.skein`. An order notes a wish before each submit, under its own idempotency key,
// so a deliberate restart has new wishes. Each wish must produce exactly one gift.

import { exempt } from "../exemptions.ts";
import type { Desk, Findings } from "./desk.ts";
import { isStanding, reversalOf, standing, type Entry, type EntryOf } from "./providers.ts";

export function* checkGift(desk: Desk, gift: EntryOf<"gift">, before: readonly Entry[]): Findings {
  const { order, friend } = gift;
  const forFriend = (kind: Entry["kind"]) =>
    standing(kind, order, before).filter((entry) => "friend" in entry && entry.friend === friend);
  const gifts = forFriend("gift").filter(
    (one) =>
      !exempt("new keys after a restore", desk.isLost(one) && !desk.areLostTogether(one, gift)),
  );
  const last = gifts.at(-1);
  const excess = gifts.length + 1 - forFriend("wish").length;
  if (!last || excess <= 0) return;
  // A restart of the child alone repeats only what its unsuccessful run had sent.
  const unconfirmed = gifts.filter(({ job }) => desk.seen.get(job)?.state !== "succeeded");
  const restarts = Math.min(desk.timesOf(order, "child restarted").length, unconfirmed.length);
  if (exempt("started over", excess <= restarts)) return;
  // A failed step keeps its key, and so its wish, even if `--from` discards its children.
  const steps = order.customer.gifts?.rounds.filter(
    (one) => one.isInStep && one.friends.includes(friend),
  );
  const discards = desk.timesOf(order, "discarded").length * (steps?.length ?? 0);
  if (exempt("discarded", excess <= restarts + discards)) return;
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
  { order, receipts = [], noted, at }: EntryOf<"ship">,
  before: readonly Entry[],
): Findings {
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
    else if (
      !isStanding(sent, before) &&
      !exempt("undone since the backup", desk.isLost(reversalOf(sent, before)))
    )
      yield ["child lost", order, `${sent} was undone`];
  }

  if (
    noted &&
    noted.first !== noted.now &&
    !exempt("discarded", desk.wasBefore({ order, at }, "discarded"))
  )
    yield ["outcome changed", order, `noted "${noted.first}", and later saw "${noted.now}"`];
}
