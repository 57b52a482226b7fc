// Enqueues the rows of the outbox as the members of a request are enqueued, under the same locks (I2).

import { receiptFor } from "../../../core/ids/outbox.ts";
import { databaseOf } from "../../../journal/postgres/database.ts";
import { OutboxTable, type OutboxRow } from "../../../journal/postgres/outbox.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { outboxName } from "../../../protocol/model/cluster.ts";
import { OutboxDrain, type Drained } from "../../controllers/outbox/drain.ts";
import type { ApiContext } from "../http/handler.ts";
import { isOfCluster } from "../jobs/submit-group.ts";
import { checkCapacity } from "../jobs/submit.ts";
import { enqueueMembers } from "./enqueue.ts";
import { readRow } from "./members.ts";
import { inKeyOrder, keyFieldsByTask, lastOrderedPlace } from "./row-order.ts";

/** Only a journal on PostgreSQL has an outbox. */
export function drainOutbox(context: ApiContext): OutboxDrain | undefined {
  const { journal, loop, log } = context.master;
  const database = databaseOf(journal);
  if (!database) return undefined;
  const table = new OutboxTable(database);
  const enqueue = (rows: readonly OutboxRow[], term: number) =>
    enqueueRows(context, table, rows, term);
  return new OutboxDrain({
    table,
    clock: context.clock,
    loop,
    log,
    enqueue,
  });
}

async function enqueueRows(
  context: ApiContext,
  table: OutboxTable,
  rows: readonly OutboxRow[],
  term: number,
): Promise<Drained> {
  const { master, clock } = context;
  checkCapacity(master);
  const policies = new Map();
  const readWall = Math.floor(clock.wall());
  const read = rows.map((row) => {
    // A delay counts from the call. The database measures the row's age, so its clock need not agree with ours.
    const wall = readWall - row.ageMs;
    return { row, member: readRow(row, { wall, policies }, context.memory) };
  });
  const lastPlace = master.loop.peek((state) => lastOrderedPlace(state, read));
  const ids = rows.map(({ row }) => row);
  const began = clock.now();
  const groups =
    lastPlace > 0 && (await table.refusedGroups(lastPlace, ids, master.loop.peek(keyFieldsByTask)));
  const lookupMs = clock.now() - began;
  const { ordered, behind } = groups
    ? master.loop.peek((state) => inKeyOrder(state, read, groups))
    : { ordered: read, behind: new Map<string, string>() };
  const members = ordered.map(({ row, member }, place) => {
    if (member instanceof SkeinError) return member;
    const key = master.loop.peek((state) => receiptFor(state, row.row, place));
    return { ...member, key, cause: row.row, trigger: { wall: readWall - row.ageMs } };
  });
  const answers = await enqueueMembers(context, { actor: { name: outboxName } }, members, term);
  const done: string[] = [];
  const refused = new Map<string, SkeinError>();
  let failure: SkeinError | undefined;
  for (const [place, { row }] of ordered.entries()) {
    const answer = answers[place];
    if (!(answer instanceof SkeinError)) done.push(row.row);
    else if (isOfCluster(answer)) failure = answer;
    else refused.set(row.row, answer);
  }
  return { done, refused, behind, lookupMs, failure };
}
