// Finds the rows of the outbox that would become jobs of a tenant or of a selection, including the refused ones.

import type { State } from "../../../core/state.ts";
import type { Erasure, ErasureTarget } from "../../../core/tenancy/erasure.ts";
import { isUndoWork } from "../../../core/tenancy/fence.ts";
import type { JobOutline } from "../../../core/tenancy/inheritance.ts";
import { databaseOf } from "../../../journal/postgres/database.ts";
import { OutboxTable, type RowKind, type RowOwner } from "../../../journal/postgres/outbox.ts";
import { impliedTenant } from "../../../protocol/apps/input-keys.ts";
import { JsonNumber, parseExact } from "../../../text/exact-json.ts";
import { holds, labelOf, type FieldValue, type Term } from "../../../protocol/filter.ts";
import { labelPrefix, type filterFields } from "../../../protocol/filter-fields.ts";
import { jobIdPattern } from "../../../protocol/ids.ts";
import { outboxName } from "../../../protocol/model/cluster.ts";
import { addressOf, topicAt } from "../../../protocol/model/topics.ts";
import { decodeJob } from "../../storage/archive/job-json.ts";
import type { Master } from "../../wiring/parts.ts";

type Parts = Pick<Master, "archive" | "journal" | "loop">;

/** Counts the rows that it has removed, and those that must become jobs first, because an undo has written them. */
export async function removeRows(master: Parts, erasure: Erasure, only?: "refused") {
  let [removed, owed] = [0, 0];
  for await (const { table, rows } of rowsOf(master, erasure, only)) {
    const senders = await findSenders(
      master,
      rows.map(({ sender }) => textOf(sender)),
    );
    const isOwed = ({ sender }: RowOwner) => {
      const job = senders.get(textOf(sender));
      return job && master.loop.peek((state) => isUndoWork(state, erasure, job));
    };
    const doomed = rows.filter((one) => !isOwed(one));
    await table.remove(doomed.map(({ row }) => row));
    removed += doomed.length;
    owed += rows.length - doomed.length;
  }
  return { removed, owed };
}

/** Finds the jobs with these ids, if an erasure needs to know whether they are the work of its undos. */
export async function findSenders({ archive, loop }: Parts, ids: readonly (string | undefined)[]) {
  const found = new Map<string | undefined, JobOutline>();
  const isNeeded = loop.peek(({ erasures }) =>
    erasures.values().some(({ ended, waivesUndos }) => !ended && !waivesUndos),
  );
  const find = async (id: string | undefined) => {
    const [row] = id !== undefined && jobIdPattern.test(id) ? await archive.job(id) : [];
    if (row) found.set(id, { number: row.number, spec: decodeJob(row.json).spec });
  };
  if (isNeeded) await Promise.all(Array.from(new Set(ids), find));
  return found;
}

export async function countRows(master: Parts, target: ErasureTarget): Promise<number> {
  let found = 0;
  for await (const { rows } of rowsOf(master, target)) found += rows.length;
  return found;
}

/** The phases in which a row's job may begin. */
const firstPhases = ["ready", "delayed", "blocked"];

/** Every field of the filter must have an entry, so that a new one is not overlooked. */
type JobValues = Record<Exclude<keyof typeof filterFields.jobs, "label">, FieldValue>;

/** Counts the rows of a kind whose jobs the terms may select. */
export async function countSelectedRows(
  master: Parts,
  terms: readonly Term[],
  kind: RowKind,
  now: number,
): Promise<number> {
  const matches = (state: State, row: RowOwner) => {
    const receivers = receiversOf(state, row.task);
    const [tenant, labels, queue] = [tenantsOf(state, row), labelsOf(row), textOf(row.queue)];
    const values: Omit<JobValues, "phase" | "state"> = {
      tenant,
      task: [row.task, ...receivers.map(({ name }) => name)],
      app: receivers.map(({ app }) => app),
      queue: queue ?? receivers.map((one) => one.queue),
      unique: textOf(row.unique) ?? [],
      created: now,
      callerId: row.id,
      search: [row.id, tenant, Object.values(labels)].flat(),
      by: outboxName,
      asks: "false",
      child: "false",
      replaced: "false",
      retried: "false",
      ended: null,
      parent: null,
      undoOf: null,
      schedule: null,
      error: null,
    };
    // A task that is not deployed yet may belong to any app, and have any queue.
    const isUnknown = ({ field }: Term) =>
      receivers.length === 0 && (field === "app" || (field === "queue" && queue === undefined));
    const known = terms.filter((term) => !isUnknown(term));
    return firstPhases.some((phase) => {
      const all: Record<string, FieldValue> = { ...values, phase, state: ["unfinished", phase] };
      return holds(known, (field) =>
        field.startsWith(labelPrefix) ? labelOf(labels, field) : all[field],
      );
    });
  };
  let found = 0;
  for await (const { rows } of rowsWhere(master, matches, kind)) found += rows.length;
  return found;
}

function rowsOf(master: Parts, target: ErasureTarget, only?: RowKind) {
  return rowsWhere(master, (state, row) => belongsTo(state, target, row), only);
}

async function* rowsWhere(
  { journal, loop }: Parts,
  test: (state: State, row: RowOwner) => boolean,
  only?: RowKind,
) {
  const database = databaseOf(journal);
  if (!database) return;
  const table = new OutboxTable(database);
  const fields = loop.peek((state) =>
    [...state.definitions.keys(), ...Array.from(state.topics.keys(), addressOf)].flatMap((task) =>
      receiversOf(state, task).flatMap(({ source }) =>
        source ? { task, field: source.from } : [],
      ),
    ),
  );
  for await (const page of table.owners(fields, only)) {
    const own = loop.peek((state) => page.filter((one) => test(state, one)));
    yield { table, rows: [...new Map(own.map((one) => [one.row, one])).values()] };
  }
}

/** The tasks that would get a job for a row: its own, or the subscribers to its topic. */
function receiversOf({ definitions, topics }: State, address: string) {
  const definition = definitions.get(address);
  const all = definition
    ? [{ task: definition.task, app: definition.app.name }]
    : [...(topics.get(topicAt(address) ?? "")?.subscriptions.values() ?? [])];
  return all.map(({ task, app }) => ({
    name: task.name,
    queue: task.queue,
    app,
    source: task.keysFrom?.tenant,
  }));
}

/** An app's erasure leaves a row that another app may be waiting for. */
function belongsTo(state: State, { tenant, app }: ErasureTarget, row: RowOwner): boolean {
  const receivers = receiversOf(state, row.task);
  const isShared =
    receivers.length === 0 ? state.apps.size > 1 : receivers.some((one) => one.app !== app);
  return (app === null || !isShared) && tenantsOf(state, row).includes(tenant);
}

function tenantsOf(state: State, row: RowOwner): string[] {
  const given = textOf(row.tenant);
  if (given !== undefined) return [given];
  const receivers = receiversOf(state, row.task);
  const sources = receivers.length === 0 ? [undefined] : receivers.map(({ source }) => source);
  return sources.flatMap((one) => impliedTenant(one, row.input, textOf(row.senderTenant)) ?? []);
}

function labelsOf({ labels }: RowOwner): Record<string, string> {
  try {
    const entries = Object.entries(Object(parseExact(labels ?? "{}")));
    const text = (value: unknown) => (value instanceof JsonNumber ? value.text : String(value));
    return Object.fromEntries(entries.map(([name, value]) => [name, text(value)]));
  } catch {
    // The JSON was truncated.
    return {};
  }
}

/** Reads a row's option in the same way as the leader does when it enqueues the row. */
function textOf(json: string | null): string | undefined {
  if (json === null || !/^(?:".*"|[-\d].*|true|false)$/s.test(json)) return undefined;
  try {
    const value = parseExact(json);
    return value instanceof JsonNumber ? value.text : String(value);
  } catch {
    // The JSON was truncated, so it is too long to be a tenant.
    return undefined;
  }
}
