// Finds the jobs that hold a job's data besides itself: its children, its undos and its retries, and theirs.

import { idAbove } from "../../../core/settling/settled.ts";
import type { IsTerm } from "../../../protocol/filter.ts";
import { stepLabel } from "../../../protocol/model/steps.ts";
import type { ArchiveReads, JobRow, JobsQuery } from "./archive.ts";
import { decodeJob } from "./job-json.ts";

type Reads = Pick<ArchiveReads, "job" | "jobs">;

/** One query names this many jobs, and one read returns this many. */
const idsAtOnce = 500;
const rowsAtOnce = 1_000;

/** Yields all rows that match, a page at a time, oldest first. Rows may be deleted in between. */
export async function* pagesOf(
  archive: Reads,
  query: Pick<JobsQuery, "terms" | "states">,
): AsyncGenerator<readonly JobRow[]> {
  for (let beyond = 0; ;) {
    const { items } = await archive.jobs({ ...query, order: "oldest", limit: rowsAtOnce, beyond });
    if (items.length > 0) yield items;
    const last = items[rowsAtOnce - 1];
    if (!last) return;
    beyond = last.number;
  }
}

/**
 * The earlier named jobs of one task that a job retries, newest first. They have its input and had its caller's id,
 * so they go with it. Any other original stays, because it has the results of the tasks that succeeded.
 */
export async function originalsOf(archive: Reads, row: JobRow): Promise<JobRow[]> {
  const originals: JobRow[] = [];
  // Most jobs are no retries, and their JSON is not parsed.
  for (let job: JobRow | undefined = row; job?.json.includes('"retryOf":"');) {
    const { code, retryOf } = decodeJob(job.json).spec;
    if (code.kind !== "app" || retryOf === null) break;
    [job] = await archive.job(retryOf);
    if (!job || decodeJob(job.json).tasks !== 1) break;
    originals.push(job);
  }
  return originals;
}

/**
 * Whether an original has succeeded and its rerun has not. Removing both as a failure would release the id of work
 * that was done, so a duplicate enqueue would repeat it.
 */
export function outranks(original: Pick<JobRow, "state">, rerun: Pick<JobRow, "state">): boolean {
  return original.state === "succeeded" && rerun.state !== "succeeded";
}

export interface Relative extends Pick<JobRow, "number" | "id" | "state"> {
  /** A part is a child or an undo of another relative. Originals and retries are jobs in their own right. */
  readonly relation: "self" | "original" | "retry" | "part";
  /** The caller's id, if this job still holds it. */
  readonly heldId?: string | undefined;
}

const links = ["parent", "undoOf", "retryOf"] as const;

/** The job and all that goes with it. Each comes after the one by which it was found. */
export async function kinOf(archive: Reads, row: JobRow): Promise<Relative[]> {
  const kin = new Map<string, Relative>();
  const unasked: Record<(typeof links)[number], string[]> = { parent: [], undoOf: [], retryOf: [] };
  const add = ({ number, id, state, json }: JobRow, foundAs: Relative["relation"]) => {
    const known = kin.get(id);
    if (known) {
      // The retry of a child may be found before its own parent.
      if (known.relation === "retry" && foundAs === "part")
        kin.set(id, { ...known, relation: "part" });
      return;
    }
    const { spec, children, callerId, retriedBy, idReusedBy } = decodeJob(json);
    // The manual retry of an invoked child has no parent, but still belongs to that of its original.
    const isAdopted =
      foundAs === "retry" &&
      stepLabel in spec.labels &&
      idAbove(spec) === undefined &&
      kin.get(spec.retryOf ?? "")?.relation === "part";
    const heldId = (retriedBy ?? idReusedBy) === undefined ? callerId : undefined;
    kin.set(id, { number, id, state, relation: isAdopted ? "part" : foundAs, heldId });
    // The row of an unfinished job does not count its children.
    if (state === null || children) unasked.parent.push(id);
    if (state !== "succeeded") unasked.undoOf.push(id);
    if (state === "failed" || state === "cancelled" || retriedBy) unasked.retryOf.push(id);
  };
  add(row, "self");
  for (const one of await originalsOf(archive, row)) add(one, "original");
  for (let field; (field = links.find((one) => unasked[one].length > 0));) {
    const values = unasked[field].splice(-idsAtOnce);
    const term: IsTerm = { kind: "is", field, not: false, values };
    for await (const rows of pagesOf(archive, { terms: [term] })) {
      for (const one of rows) add(one, field === "retryOf" ? "retry" : "part");
    }
  }
  return [...kin.values()];
}
