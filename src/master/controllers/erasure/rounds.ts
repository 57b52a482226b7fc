// One round of an erasure (A20): schedules, then cancellations and undos, then the outbox, and only then deletions. An undo
// may read any of the tenant's jobs, so none is deleted before the last undo has succeeded.

import { deletedAtOnce, type JobName } from "../../../core/deletion/delete.ts";
import { phaseOf } from "../../../core/jobs/phases.ts";
import type { Refusal } from "../../../core/refusal.ts";
import { isOutstanding, unfinishedIn } from "../../../core/settling/settled.ts";
import type { ScannedJob, State } from "../../../core/state.ts";
import type { ErasureStep } from "../../../core/tenancy/erase.ts";
import { covers, type Erasure, type ErasureTarget } from "../../../core/tenancy/erasure.ts";
import {
  checkFailedUndos,
  checkErasable,
  refuseFailed,
  withForeignBelow,
} from "../../../core/tenancy/obstacles.ts";
import { isPacked } from "../../../core/packing/scanned.ts";
import { mayRemain } from "../../../protocol/apps/may-remain.ts";
import { fieldIs } from "../../../protocol/filter.ts";
import { limits } from "../../../protocol/limits.ts";
import { propose, readState, toError } from "../../deciding/loop/propose.ts";
import { notesOfErased } from "../../lineage/deleted-jobs.ts";
import type { Member } from "../../lineage/lineage.ts";
import { loadBelow, memberOfHead, possibleLinks } from "../../lineage/load.ts";
import type { Archive, JobRow } from "../../storage/archive/archive.ts";
import type { JobHead } from "../../storage/archive/job-head.ts";
import type { TenantJobs } from "../../storage/archive/tenant-jobs.ts";
import type { Master } from "../../wiring/parts.ts";
import type { Obstacle } from "./erasures.ts";
import { removeRows } from "./outbox-rows.ts";

type Take = (step: ErasureStep) => Promise<number>;

export async function erasureRound(master: Master, key: string): Promise<Obstacle | undefined> {
  const { loop, archive, outbox } = master;
  const [erasure, term] = loop.peek((state) => [state.erasures.get(key), state.term] as const);
  if (erasure?.ended !== null) return undefined;
  const take: Take = async (step) => {
    const bytes =
      256 +
      ("jobs" in step ? 8 * step.jobs.length : 0) +
      ("notes" in step ? 128 * step.notes.length : 0);
    return (await propose(master, { kind: "erase", of: key, term, step }, bytes)).changed;
  };
  const eraseRows = async (only?: "refused") => {
    const { removed, owed } = await removeRows(master, erasure, only);
    if (removed > 0) await take({ kind: "countRows", rows: removed });
    return owed;
  };
  while ((await take({ kind: "removeSchedules" })) > 0);
  // These would be reported and retried for as long as the erasure waits.
  if (outbox?.facts.refused) await eraseRows("refused");
  if ((await cancelAll(master, erasure, take)) > 0) return undefined;
  const newest = outbox && (await newestOf(archive, erasure));
  const obstacle = (await findUnfinished(master, erasure)) ?? (await findFailed(archive, erasure));
  if (obstacle) return obstacle;
  if (outbox) {
    const owed = await eraseRows();
    // A round that is under way must not enqueue a row that it has read after the erasure has ended.
    await outbox.nextRound();
    // A new job may have ended already, but have left a row.
    if ((await newestOf(archive, erasure)) !== newest) return undefined;
    if (owed > 0) return owedRow;
  }
  const deleted = await deleteAll(master, erasure, take);
  if (deleted === "no room") return keysFull;
  if (deleted > 0) return undefined;
  const [left] = (await archive.jobs({ terms: termsOf(erasure), order: "oldest", limit: 1 })).items;
  if (left) return readState(master, (state) => whyLeft(state, erasure, left));
  requireWholeArchive(archive, erasure);
  await take({ kind: "end" });
  return undefined;
}

const owedRow: Obstacle = {
  text: "An undo has written a row to the outbox that has not become a job.",
  hint: 'Repair or delete that row, or erase again with `undos: "waive"` (--undos waive).',
};

const keysFull: Obstacle = {
  text: `The memory for idempotency keys is too full to delete new jobs, so it waits until they are ${limits.receiptMs / 60_000} minutes old.`,
};

async function newestOf(archive: Archive, target: ErasureTarget): Promise<number | undefined> {
  const { items } = await archive.jobs({ terms: termsOf(target), order: "newest", limit: 1 });
  return items[0]?.number;
}

/** @throws SkeinError `archive_gone` */
export function requireWholeArchive({ lacks }: Archive, { tenant }: ErasureTarget): void {
  if (lacks.length === 0) return;
  const what = `every job of tenant ${JSON.stringify(tenant)}`;
  throw mayRemain(what, "The leader's archive is missing some batches.");
}

function termsOf({ tenant, app }: ErasureTarget) {
  return [fieldIs("tenant", tenant), ...(app === null ? [] : [fieldIs("app", app)])];
}

/** A window has the unfinished jobs, and those that ended after it opened. */
const windows = {
  all: { index: 0, wall: 0 },
  unfinished: { index: Number.MAX_SAFE_INTEGER, wall: Number.MAX_SAFE_INTEGER },
};

/**
 * Returns pages of job numbers, newest first, so that cancelling a job does not let a later job of the tenant start. It
 * avoids `Archive.jobs`, which would count all of the tenant's jobs again for each page.
 */
async function numbersOfTenant(
  archive: Archive,
  { tenant, app }: ErasureTarget,
  among: keyof typeof windows,
): Promise<number[][]> {
  const query = { tenant, app: app ?? undefined, window: windows[among], limit: deletedAtOnce };
  const pages: number[][] = [];
  for (let beyond: number | undefined = 0; beyond !== undefined;) {
    const { jobs, next }: TenantJobs = await archive.tenantJobs({ ...query, beyond });
    if (jobs.length > 0) pages.push(jobs.map(({ number }) => number).reverse());
    beyond = next;
  }
  return pages.reverse();
}

export async function* pagesOfTenant(
  archive: Archive,
  target: ErasureTarget,
): AsyncGenerator<readonly JobHead[]> {
  const pages = await numbersOfTenant(archive, target, "all");
  const read = (jobs: readonly number[] = []) =>
    Promise.all(jobs.map((job) => archive.jobHead(job)));
  let reading = read(pages[0]);
  for (let next = 1; next <= pages.length; next++) {
    const heads = await reading;
    // The archive reads the next page while the caller works on this one.
    reading = read(pages[next]);
    reading.catch(() => {}); // It is awaited above, unless the caller has stopped.
    yield heads.filter((head) => head !== undefined);
  }
}

async function cancelAll(master: Master, erasure: Erasure, take: Take): Promise<number> {
  let cancelled = 0;
  for (const jobs of await numbersOfTenant(master.archive, erasure, "unfinished"))
    cancelled += await take({ kind: "cancel", jobs });
  const ended = await readState(master, (state) => outstandingOf(state, erasure));
  while (ended.length > 0)
    cancelled += await take({ kind: "cancel", jobs: ended.splice(0, deletedAtOnce) });
  return cancelled;
}

/** The jobs that have ended, but have an undo, an attempt or a descendant left. */
function outstandingOf(state: State, erasure: Erasure): number[] {
  return [...state.finished].filter((number) => {
    const job = state.jobs.ifUnpacked(number);
    return job && covers(erasure, job.spec) && isOutstanding(state, job);
  });
}

/** The archive is read first, because a job that ends in between is still in the state if it owes an undo. */
async function findUnfinished(master: Master, erasure: Erasure): Promise<Obstacle | undefined> {
  const query = {
    terms: termsOf(erasure),
    states: ["unfinished"],
    order: "newest",
    limit: 1,
  } as const;
  const { items } = await master.archive.jobs(query);
  return readState(master, (state) => {
    const failed = checkFailedUndos(state, erasure);
    if (failed) return needsPerson(failed);
    const [first] = items;
    if (first) return waitFor(state.jobs.peek(first.number) ?? first);
    for (const number of outstandingOf(state, erasure)) {
      const job = state.jobs.ifUnpacked(number);
      const found = erasure.waivesUndos
        ? [...withForeignBelow(state, erasure, job)].find(({ ended }) => ended === "")
        : job && unfinishedIn(state, job);
      if (found) return waitFor(found);
    }
    return undefined;
  });
}

/** A refund that an undo has enqueued is owed like the undo itself, and its deletion would hide that. */
async function findFailed(archive: Archive, erasure: Erasure): Promise<Obstacle | undefined> {
  // Once the deletions have begun, a failed job may have lost its retry.
  if (erasure.waivesUndos || erasure.erased.jobs > 0) return undefined;
  const neither = ["child", "replaced"].map((field) => ({ ...fieldIs(field, "true"), not: true }));
  const terms = [...termsOf(erasure), ...neither];
  const [job] = (await archive.jobs({ terms, states: ["failed"], order: "newest", limit: 1 }))
    .items;
  if (!job || job.number <= erasure.upTo) return undefined;
  return needsPerson(
    refuseFailed(job, `Job ${job.id} (${job.task}), which an undo has created, has failed.`),
  );
}

function needsPerson(refusal: Refusal): Obstacle {
  return { text: refusal.message, hint: refusal.hint, error: toError(refusal) };
}

function waitFor(job: ScannedJob | JobRow): Obstacle {
  if (!("spec" in job)) return { text: `Job ${job.id} (${job.task}) has not finished.` };
  const name = `${job.id} (${job.spec.task})`;
  const hint = `See \`skein why ${job.id}\`.`;
  if (!isPacked(job) && job.ended !== "" && job.tasks.terminating > 0) {
    return {
      text: `An attempt of job ${name} has not stopped.`,
      hint: `If it ignores its signal, restart its worker. ${hint}`,
    };
  }
  return { text: `Job ${name} is ${phaseOf(job) ?? "being undone"}.`, hint, job: job.number };
}

/**
 * A job is deleted after its descendants in other tenants, because the next leader could find those only through this
 * job.
 */
async function deleteAll(
  master: Master,
  erasure: Erasure,
  take: Take,
): Promise<number | "no room"> {
  const { archive } = master;
  let deleted = 0;
  for await (const rows of pagesOfTenant(archive, erasure)) {
    const jobs = [...(await descendantsOf(archive, rows)), ...rows.map(nameOf)];
    const notes = notesOfErased(master, rows);
    if (!notes) return "no room";
    while (jobs.length > 0) {
      const slice = jobs.splice(0, deletedAtOnce);
      deleted += await take({ kind: "delete", jobs: slice, notes: notes.splice(0) });
    }
  }
  return deleted;
}

/** Returns the descendants that are not among the rows, newest first. */
export async function descendantsOf(
  archive: Archive,
  rows: readonly JobHead[],
): Promise<JobName[]> {
  const roots = rows.filter(({ hasChildren }) => hasChildren).map(memberOfHead);
  const lineage = { members: new Map<string, Member>() };
  await loadBelow(archive, lineage, roots, possibleLinks);
  for (const { id } of rows) lineage.members.delete(id);
  return Array.from(lineage.members.values(), nameOf).sort((a, b) => b.number - a.number);
}

function nameOf({ number, id }: JobName): JobName {
  return { number, id };
}

function whyLeft(state: State, erasure: Erasure, row: JobRow): Obstacle {
  const all = [...withForeignBelow(state, erasure, state.jobs.peek(row.number))];
  const stopping = all.find((job) => !isPacked(job) && job.tasks.terminating > 0);
  if (stopping) return waitFor(stopping);
  const needed = checkErasable(state, erasure, row);
  if (needed) return { text: needed.message, hint: needed.hint };
  return { text: `Job ${row.id} (${row.task}) is being deleted.` };
}
