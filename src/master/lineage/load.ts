// Reads a lineage from the archive, as far as an action depends on it. A job's siblings never matter, so the cost for
// one child does not grow with their number.

import { fieldIs } from "../../protocol/filter.ts";
import { isEndState } from "../../protocol/model.ts";
import { stepLabel } from "../../protocol/model/steps.ts";
import type { Position } from "../../protocol/outcome-stream.ts";
import type { ArchiveReads, JobRow, JobsQuery } from "../storage/archive/archive.ts";
import { decodeJob, type JobJson } from "../storage/archive/job-json.ts";
import { namedOriginalsOf, type Member } from "./lineage.ts";

type Reads = Pick<ArchiveReads, "job" | "jobs">;

/** One query names this many jobs, and one read returns this many. */
const idsAtOnce = 500;
const rowsAtOnce = 1_000;

const links = ["parent", "undoOf", "retryOf"] as const;
export type Links = Readonly<Partial<Record<(typeof links)[number], boolean | undefined>>>;

export interface LoadedLineage {
  readonly job: Member;
  readonly members: Map<string, Member>;
  /** The rows of the job, its originals and its ancestors. */
  readonly rows: Map<string, JobJson>;
}

/** Loads a job's originals, and on request its ancestors with theirs. For most jobs, that reads nothing. */
export async function loadAbove(
  archive: Reads,
  start: JobJson,
  { withAncestors = true } = {},
): Promise<LoadedLineage> {
  const job = memberOf(start);
  const members = new Map([[job.id, job]]);
  const rows = new Map([[job.id, start]]);
  // The loop also visits the members that it adds.
  for (const { retryOf, above } of members.values()) {
    for (const id of [retryOf, withAncestors && above?.job]) {
      const row = id && !members.has(id) && (await jobWithId(archive, id));
      if (!row) continue;
      members.set(id, memberOf(row));
      rows.set(id, row);
    }
  }
  return { job, members, rows };
}

export async function loadForDeletion(archive: Reads, job: JobJson): Promise<LoadedLineage> {
  const lineage = await loadAbove(archive, job);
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
  { members }: LoadedLineage,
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
  for (let field; (field = links.findLast((link) => unasked[link].length > 0));) {
    const terms = [fieldIs(field, ...unasked[field].splice(-idsAtOnce))];
    for await (const rows of pagesOf(archive, { terms }, Math.min(rowsAtOnce, jobsMax))) {
      for (const { id, json } of rows) add(members.get(id) ?? memberOf(decodeJob(json)));
      if (seen.size >= jobsMax) return;
    }
  }
}

export function memberOf(job: JobJson): Member {
  const { id, number, state, spec, retriedBy, idReusedBy } = job;
  return {
    id,
    number,
    createdWall: Date.parse(job.created),
    state: isEndState(state) ? state : null,
    above: spec.childOf ?? spec.undoOf,
    retryOf: spec.retryOf,
    isUndo: spec.undoOf !== undefined,
    isInvoked: stepLabel in spec.labels,
    isNamed: spec.code.kind === "app" && job.tasks === 1,
    isRetried: retriedBy !== undefined,
    ...(job.incomplete && { isIncomplete: true }),
    hasChildren: job.children !== undefined,
    hasSuccess: job.counts.succeeded > 0,
    // A command has no step keys, so it shares none.
    seed: (spec.code.kind !== "command" && spec.origin?.seed) || id,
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
  for await (const rows of pagesOf(archive, { terms: [fieldIs("retryOf", id)] }))
    retries.push(...rows.map(({ json }) => memberOf(decodeJob(json))));
  return retries;
}

/** Yields all rows that match, a page at a time, oldest first. Rows may be deleted in between. */
export async function* pagesOf(
  archive: Reads,
  query: Pick<JobsQuery, "terms" | "states">,
  limit = rowsAtOnce,
): AsyncGenerator<readonly JobRow[]> {
  for (let beyond = 0; ;) {
    const { items } = await archive.jobs({ ...query, order: "oldest", limit, beyond });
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
