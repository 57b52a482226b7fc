// Reads a lineage from the archive, as far as an action depends on it. A job's siblings never matter, so the cost for
// one child does not grow with their number.

import { fieldIs } from "../../protocol/filter.ts";
import type { Position } from "../../protocol/outcome-stream.ts";
import type { ArchiveReads, JobsQuery } from "../storage/archive/archive.ts";
import { headOfJson, type JobHead } from "../storage/archive/job-head.ts";
import { decodeJob, type JobJson } from "../storage/archive/job-json.ts";
import { namedOriginalsOf, type Lineage, type Member } from "./lineage.ts";

type Reads = Pick<ArchiveReads, "job" | "jobHead" | "jobHeads" | "mayBeLinked">;

/** The maximum number of job ids in one query, and of rows in one page. */
const idsAtOnce = 500;
const rowsAtOnce = 1_000;

const links = ["parent", "undoOf", "retryOf"] as const;
export type Links = Readonly<Partial<Record<(typeof links)[number], boolean | undefined>>>;

export interface LoadedLineage<Row = JobJson> {
  readonly job: Member;
  readonly members: Map<string, Member>;
  /** The rows of the job, its originals and its ancestors. */
  readonly rows: Map<string, Row>;
}

/** Loads a job's originals, and its ancestors with theirs. For most jobs, that reads nothing. */
export function loadAbove(archive: Reads, start: JobJson) {
  return loadAncestry(start, (id) => jobWithId(archive, id), memberOf, true);
}

/** Like `loadAbove`, with narrow rows. */
export function loadHeadsAbove(archive: Reads, start: JobHead, { withAncestors = true } = {}) {
  return loadAncestry(start, (id) => archive.jobHead(id), memberOfHead, withAncestors);
}

async function loadAncestry<Row>(
  start: Row,
  find: (id: string) => Promise<Row | undefined>,
  toMember: (row: Row) => Member,
  withAncestors: boolean,
): Promise<LoadedLineage<Row>> {
  const job = toMember(start);
  const members = new Map<string, Member>().set(job.id, job);
  const rows = new Map<string, Row>().set(job.id, start);
  // The loop also visits the members that it adds.
  for (const { retryOf, above } of members.values()) {
    for (const id of [retryOf, withAncestors && above?.job]) {
      if (!id || members.has(id)) continue;
      const row = await find(id);
      if (!row) continue;
      members.set(id, toMember(row));
      rows.set(id, row);
    }
  }
  return { job, members, rows };
}

export async function loadForDeletion(archive: Reads, job: JobHead): Promise<Lineage> {
  const lineage = await loadHeadsAbove(archive, job);
  await loadBelow(archive, lineage, [lineage.job, ...namedOriginalsOf(lineage)], possibleLinks);
  return lineage;
}

export function possibleLinks({ state, hasChildren, isRetried }: Member): Links {
  return {
    // The row of an unfinished job does not count its children.
    parent: state === null || hasChildren,
    undoOf: state !== "succeeded",
    retryOf: state === "failed" || state === "cancelled" || isRetried,
  };
}

/** Adds the roots, and the jobs that link to them at any depth. It stops early once it has seen `jobsMax` jobs. */
export async function loadBelow(
  archive: Reads,
  { members }: Pick<LoadedLineage, "members">,
  roots: readonly Member[],
  linksOf: (member: Member) => Links,
  jobsMax = Infinity,
): Promise<void> {
  const seen = new Set<string>();
  const unasked: Record<keyof Links, string[]> = { parent: [], undoOf: [], retryOf: [] };
  const add = (member: Member) => {
    if (seen.has(member.id)) return;
    seen.add(member.id);
    members.set(member.id, member);
    const wanted = linksOf(member);
    for (const link of links) if (wanted[link]) unasked[link].push(member.id);
  };
  roots.forEach(add);
  // A search costs much more than this check, and most jobs have no relatives.
  const [only] = roots;
  const hasSearch = links.some((link) => unasked[link].length > 0);
  if (hasSearch && only && seen.size === 1 && !(await archive.mayBeLinked(only.number, only.id)))
    return;
  for (let field; (field = links.findLast((link) => unasked[link].length > 0));) {
    const terms = [fieldIs(field, ...unasked[field].splice(-idsAtOnce))];
    for await (const heads of pagesOf(archive, { terms }, Math.min(rowsAtOnce, jobsMax))) {
      for (const head of heads) add(members.get(head.id) ?? memberOfHead(head));
      if (seen.size >= jobsMax) return;
    }
  }
}

export function memberOf(job: JobJson): Member {
  return memberOfHead(headOfJson(job));
}

export function memberOfHead(job: JobHead): Member {
  const { id, number, createdWall, state, retryOf, retriedBy, idReusedBy } = job;
  return {
    id,
    number,
    createdWall,
    state,
    above: job.childOf ?? job.undoOf,
    retryOf,
    isUndo: job.undoOf !== undefined,
    isInvoked: job.isInvoked === true,
    isNamed: job.code === "app" && job.tasks === 1,
    isRetried: retriedBy !== undefined,
    isIncomplete: job.isIncomplete === true,
    hasChildren: job.hasChildren === true,
    hasSuccess: job.hasSuccess === true,
    seed: job.seed ?? id,
    successor: idReusedBy,
    heldId: (retriedBy ?? idReusedBy) === undefined ? job.callerId : undefined,
  };
}

export async function jobWithId(archive: Reads, id: string): Promise<JobJson | undefined> {
  const [row] = await archive.job(id);
  return row && decodeJob(row.json);
}

/** There are several only if all but one are incomplete, or if they are from 0.11.0 or earlier. */
export async function retriesOf(archive: Reads, id: string): Promise<Member[]> {
  const retries: Member[] = [];
  for await (const heads of pagesOf(archive, { terms: [fieldIs("retryOf", id)] }))
    retries.push(...heads.map(memberOfHead));
  return retries;
}

/** Yields all rows that match, a page at a time, oldest first. Rows may be deleted in between. */
export async function* pagesOf(
  archive: Reads,
  query: Pick<JobsQuery, "terms" | "states">,
  limit = rowsAtOnce,
): AsyncGenerator<readonly JobHead[]> {
  for (let beyond = 0; ;) {
    const items = await archive.jobHeads({ ...query, order: "oldest", limit, beyond });
    if (items.length > 0) yield items;
    const last = items[limit - 1];
    if (!last) return;
    beyond = last.number;
  }
}

/** Numbers of the tasks that failed or were cancelled, ascending. */
export async function failedTasks(archive: ArchiveReads, job: number): Promise<Uint32Array> {
  const found: number[] = [];
  let after: Position | undefined;
  do {
    const page = await archive.endedTasks(job, {
      states: ["failed", "cancelled"],
      limit: 4_096,
      ...(after && { after }),
    });
    for (const { task } of page.tasks) found.push(task);
    after = page.next;
  } while (after);
  return Uint32Array.from(found).sort();
}
