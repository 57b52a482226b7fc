// Computes how many more waiting tasks their call limits would let run concurrently, so that a pool adds no machines for
// the rest.

import { chargesOf, usesOf } from "../../../core/call-limits/charges.ts";
import { isBlocked } from "../../../core/call-limits/lanes.ts";
import { bucketId } from "../../../core/call-limits/ledger.ts";
import type { Job, State } from "../../../core/state.ts";

interface Wanted {
  readonly tasks: number;
  readonly time: number;
  readonly runMs: () => number;
}

/**
 * `rooms` has the capacity that earlier jobs have left in each bucket. This reads no inputs, so a cost that comes from an
 * input counts as 1.
 */
export function takeLimitRoom(
  state: State,
  { spec, number }: Job,
  rooms: Map<string, number>,
  { tasks, time, runMs }: Wanted,
): number {
  const uses = usesOf(state, spec);
  if (!uses) return tasks;
  const shared = uses.filter(({ limit }) => limit.per !== "key");
  if (shared.length < uses.length && state.waiters.jobs.has(number)) return 0;
  const ids = shared.flatMap(({ limit, cost: given }) => {
    const cost = typeof given === "number" ? given : 1;
    return chargesOf([{ limit, cost }], spec.tenant).map((charge) => {
      const id = bucketId(charge);
      if (rooms.has(id)) return id;
      const { concurrency = Infinity, rate } = limit;
      const byRate = rate ? Math.ceil((runMs() * rate.count) / rate.perMs / cost) : Infinity;
      const room = Math.min(concurrency, byRate) - (state.ledger.buckets.get(id)?.active ?? 0);
      rooms.set(id, isBlocked(state, charge, time) ? 0 : room > 1 ? room : 1);
      return id;
    });
  });
  const taken = Math.min(tasks, ...ids.map((id) => rooms.get(id) ?? 0));
  for (const id of ids) rooms.set(id, (rooms.get(id) ?? 0) - taken);
  return taken;
}
