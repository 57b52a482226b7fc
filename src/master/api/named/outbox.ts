// Enqueues the rows of the outbox in the same way as the members of a request, and under the same locks (I2).

import { receiptFor } from "../../../core/ids/outbox.ts";
import { databaseOf } from "../../../journal/postgres/database.ts";
import { OutboxTable, type OutboxRow } from "../../../journal/postgres/outbox.ts";
import { IdConflict } from "../../../protocol/apps/id-conflict.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { outboxName } from "../../../protocol/model/cluster.ts";
import { findSenders } from "../../controllers/erasure/outbox-rows.ts";
import { CommittedJobs } from "../../controllers/outbox/committed-jobs.ts";
import { OutboxDrain, type Drained } from "../../controllers/outbox/drain.ts";
import type { ApiContext } from "../http/handler.ts";
import { isOfCluster } from "../http/rejections.ts";
import { checkCapacityForJobs } from "../jobs/submit.ts";
import { commonSpecOf } from "./common-specs.ts";
import { enqueueMembers } from "./enqueue.ts";
import { readRow } from "./members.ts";
import { keyFieldsByTask, RowOrder, wantsOrderedKey, type ReadRow } from "./row-order.ts";
import { TopicRows } from "./topic-rows.ts";

/** Only a journal on PostgreSQL has an outbox. */
export function openOutbox(context: ApiContext): void {
  const { master, clock, reads } = context;
  const { journal, loop, log } = master;
  const database = databaseOf(journal);
  if (!database) return;
  const table = new OutboxTable(database);
  const topics = new TopicRows({ table, loop, clock });
  const enqueue = (rows: readonly OutboxRow[], term: number) =>
    enqueueRows(context, { table, topics }, rows, term);
  const beforeRead = (term: number) => topics.open(term);
  const drain = new OutboxDrain({ table, clock, loop, log, enqueue, beforeRead });
  master.outbox = drain;
  master.committedJobs = new CommittedJobs({
    table,
    clock,
    nextRound: () => drain.nextRound(),
    confirmLead: () => reads.ready({ strong: true }),
  });
}

interface RowSources {
  readonly table: Pick<OutboxTable, "refusedGroups">;
  readonly topics: TopicRows;
}

export async function enqueueRows(
  context: ApiContext,
  { table, topics }: RowSources,
  rows: readonly OutboxRow[],
  term: number,
): Promise<Drained> {
  const { master, clock } = context;
  checkCapacityForJobs(master);
  const policies = new Map();
  const readWall = Math.floor(clock.wall());
  let lastPosition = 0;
  const read = rows.map((row): ReadRow => {
    // A delay counts from the call. The database measures the row's age, so its clock need not agree with ours.
    const member = readRow(row, { wall: readWall - row.ageMs, policies }, context.memory);
    if (
      member instanceof SkeinError ||
      !master.loop.peek((state) => wantsOrderedKey(state, member))
    )
      return { row, member };
    // The search for earlier rows is slow, so the many rows of a task that is not deployed must not cause it.
    const spec = commonSpecOf(master, member, outboxName);
    if (spec instanceof SkeinError) return { row, member: spec };
    lastPosition = Math.max(lastPosition, row.place);
    return { row, member };
  });
  const ids = rows.map(({ row }) => row);
  const began = clock.now();
  const groups =
    lastPosition > 0
      ? await table.refusedGroups(lastPosition, ids, master.loop.peek(keyFieldsByTask))
      : [];
  const lookupMs = clock.now() - began;
  const senders = await findSenders(
    master,
    read.map(({ member }) => (member instanceof SkeinError ? undefined : member.sender)),
  );
  const order = master.loop.peek((state) => new RowOrder(state, read, groups));
  const done: string[] = [];
  const refused = new Map<string, SkeinError>();
  const setAside = new Set<string>();
  let failure: SkeinError | undefined;
  for (const part of order.parts()) {
    const members = part.map((one, index) => {
      const [{ row, ageMs }, inOrder] = [one.row, order.admit(one)];
      const member = inOrder instanceof SkeinError ? inOrder : topics.admit(inOrder);
      if (member instanceof SkeinError) return member;
      const key = master.loop.peek((state) => receiptFor(state, row, index));
      const senderJob = senders.get(member.sender);
      return { ...member, key, senderJob, cause: row, trigger: { wall: readWall - ageMs } };
    });
    const answers = await enqueueMembers(context, { actor: { name: outboxName } }, members, term);
    for (const [index, one] of part.entries()) {
      const answer = answers[index];
      const error = answer instanceof SkeinError && order.outcomeOf(one, answer);
      if (!error) done.push(one.row.row);
      else if (isOfCluster(error)) failure = error;
      else refused.set(one.row.row, error);
      if (error) topics.refused(one.row.task, error);
      if (error instanceof IdConflict) setAside.add(one.row.row);
    }
  }
  return { done, refused, setAside, behind: order.behind, lookupMs, failure };
}
