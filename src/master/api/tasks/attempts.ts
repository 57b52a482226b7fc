// GET /v1/jobs/:job/attempts and /v1/workers/:worker/attempts. Live attempts come first, in task order. Ended
// attempts follow from the archive, newest first. An attempt that ends between two pages may appear twice,
// but it is never skipped.

import { assignedWall, attemptOf, stateOf, workerOf } from "../../../core/columns.ts";
import { tasksOn } from "../../../core/on-worker.ts";
import type { Job, State } from "../../../core/state.ts";
import { iso } from "../../../lib/clock.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { holds } from "../../../protocol/filter.ts";
import { taskName } from "../../../protocol/ids.ts";
import { endReasons, taskState } from "../../../protocol/model.ts";
import type { ListedAttemptView } from "../../../protocol/views.ts";
import { attemptStateOf } from "../../storage/archive/ended-attempts.ts";
import type {
  AttemptsCursor,
  AttemptsQuery,
  EndedAttempt,
} from "../../storage/archive/ended-attempts.ts";
import { errorMessage } from "../../storage/archive/error-message.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { Master } from "../../wiring/parts.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { readListing, type Listing, type ListQuery } from "../http/list-query.ts";
import { checkArchived, findJob, lackingPart, readJob } from "../jobs/lookup.ts";
import { outcomeReason, runMsOf } from "../jobs/outcome-json.ts";
import { viewOfRow } from "../jobs/view.ts";
import { memberAttempt } from "./members.ts";
import { assignedFrom } from "./state-search.ts";
import { isRunning, logFile, noSuchWorker } from "./view.ts";

const messageCharsMax = 300;

type Of = AttemptsQuery["of"];
interface Page {
  readonly items: ListedAttemptView[];
  readonly total: null;
  readonly nextCursor: string | null;
  readonly partial: string;
}

export async function handleJobAttempts(
  context: ApiContext,
  { params, query }: Call<"jobAttempts">,
): Promise<Page> {
  const job = await findJob(context, params.job);
  await checkArchived(context, job);
  return listAttempts(context, { job }, query);
}

/** Also works for a removed worker, as long as the archive has its attempts. */
export async function handleWorkerAttempts(
  context: ApiContext,
  { params, query }: Call<"workerAttempts">,
): Promise<Page> {
  const { worker } = params;
  const known = await readState(context.master, (state) => state.workerNumbers.has(worker));
  const page = await listAttempts(context, { worker }, query);
  const nothing = page.items.length === 0 && query.cursor === undefined && !query.filter;
  if (!known && nothing) throw noSuchWorker(worker);
  return page;
}

async function listAttempts(context: ApiContext, of: Of, query: ListQuery): Promise<Page> {
  const { master, clock } = context;
  const listing = readListing(query, {
    resource: "attempts",
    of: "job" in of ? of.job : of.worker,
    wall: clock.wall(),
    position: /^(?:live\.\d{1,15}\.\d{1,9}|ended(?:\.\d{1,17}){4}|ended)$/,
  });
  const live = await livePage(master, of, listing);
  const left = listing.limit - live.items.length;
  const partial = partialText(master);
  const head = { total: null, partial };
  if (live.more !== undefined) return { ...head, items: live.items, nextCursor: live.more };
  if (left === 0) return { ...head, items: live.items, nextCursor: listing.next("ended") };
  const search = { of, terms: listing.terms, limit: left, before: positionOf(listing.position) };
  const ended = await context.searches.run(() => master.archive.endedAttempts(search));
  const items = [...live.items, ...(await endedViews(context, ended.items))];
  const { next } = ended;
  const position = next && `ended.${next.index}.${next.n}.${next.item}.${next.seq}`;
  return { ...head, items, nextCursor: position === undefined ? null : listing.next(position) };
}

function partialText({ archive }: Master): string {
  const lacking = lackingPart(archive);
  return `Attempts are listed newest first. No total is available.${lacking === undefined ? "" : ` ${lacking}`}`;
}

function positionOf(position: string | undefined): AttemptsCursor | undefined {
  const [kind, index, n, item, seq] = position?.split(".") ?? [];
  if (kind !== "ended" || seq === undefined) return undefined;
  return { index: Number(index), n: Number(n), item: Number(item), seq: Number(seq) };
}

// ── under way ────────────────────────────────────────────────────────────────────────────

interface LivePage {
  readonly items: ListedAttemptView[];
  /** The next cursor, if there are more live attempts. */
  readonly more: string | undefined;
}

async function livePage(master: Master, of: Of, listing: Listing): Promise<LivePage> {
  const { position, limit, terms, next } = listing;
  if (position?.startsWith("ended")) return { items: [], more: undefined };
  const [, afterJob = -1, afterTask = -1] = (position?.split(".") ?? []).map(Number);
  return readState(master, (state) => {
    const items: ListedAttemptView[] = [];
    let last = "";
    for (const [job, task] of assignedOf(state, of, afterTask + 1)) {
      if (job.number < afterJob || (job.number === afterJob && task <= afterTask)) continue;
      const ended = memberAttempt(state, job, task);
      const owner = { id: job.id, definition: job.spec.task };
      const view = ended ? endedView(owner, ended) : liveView(master, state, job, task);
      const { state: attemptState, worker, reason } = view;
      if (!holds(terms, (field) => ({ state: attemptState, worker, reason })[field])) continue;
      if (items.length === limit) return { items, more: next(last) };
      items.push(view);
      last = `live.${job.number}.${task}`;
    }
    return { items, more: undefined };
  });
}

/** Yields assigned tasks, ordered by job and task. `fromTask` applies only to the list of a single job. */
function* assignedOf(state: State, of: Of, fromTask: number): Iterable<[job: Job, task: number]> {
  if ("job" in of) {
    const job = state.jobs.get(of.job);
    // The members of a gang that have ended are not in the archive while their round continues.
    if (job?.gang?.ends.length) {
      for (let task = fromTask; task < job.tasks.count; task++) yield [job, task];
    } else if (job) for (const task of assignedFrom(job.tasks, fromTask)) yield [job, task];
    return;
  }
  const worker = state.workers.get(state.workerNumbers.get(of.worker) ?? 0);
  if (!worker) return;
  for (const { job: number, first, count } of tasksOn(state, worker)) {
    const job = state.jobs.get(number);
    for (let task = first; job && task < first + count; task++) {
      if (isAssigned(job, task)) yield [job, task];
    }
  }
}

function isAssigned({ tasks }: Job, task: number): boolean {
  return stateOf(tasks, task) === taskState.assigned;
}

function liveView(master: Master, state: State, job: Job, task: number): ListedAttemptView {
  return {
    job: job.id,
    task,
    name: taskName(job.id, task),
    definition: job.spec.task,
    attempt: attemptOf(job.tasks, task),
    worker: state.workers.get(workerOf(job.tasks, task))?.info.id ?? "",
    state: isRunning(master, job, task) ? "running" : "assigned",
    reason: null,
    charged: false,
    started: iso(assignedWall(job, task)),
    ended: null,
    runMs: null,
    log: null,
    message: null,
  };
}

// ── ended ────────────────────────────────────────────────────────────────────────────────

async function endedViews(
  context: ApiContext,
  attempts: readonly EndedAttempt[],
): Promise<ListedAttemptView[]> {
  const owners = new Map<number, Owner>();
  const views: ListedAttemptView[] = [];
  for (const attempt of attempts) {
    const owner = owners.get(attempt.job) ?? (await ownerOf(context, attempt.job));
    owners.set(attempt.job, owner);
    views.push(endedView(owner, attempt));
  }
  return views;
}

/** The job that an attempt belongs to. */
interface Owner {
  readonly id: string;
  readonly definition: string | null;
}

/** Falls back to the job's number if the job was pruned from the archive between two reads. */
async function ownerOf(context: ApiContext, job: number): Promise<Owner> {
  try {
    return await readJob(
      context,
      job,
      ({ id, spec }) => ({ id, definition: spec.task }),
      (row) => ({ id: row.id, definition: viewOfRow(row).task }),
    );
  } catch (error) {
    if (error instanceof SkeinError && error.code === "not_found") {
      return { id: `#${job}`, definition: null };
    }
    throw error;
  }
}

function endedView({ id, definition }: Owner, attempt: EndedAttempt): ListedAttemptView {
  const { task, attempt: number, worker, code, charged, started, ended, logBytes } = attempt;
  const state = attemptStateOf(code);
  const ran =
    code === endReasons.suspended.code ||
    code === endReasons.parked.code ||
    (state !== "lost" && state !== "given_back");
  return {
    job: id,
    task,
    name: taskName(id, task),
    definition,
    attempt: number,
    worker,
    state,
    reason: code === endReasons.succeeded.code ? null : outcomeReason(code).name,
    charged,
    started: iso(started),
    ended: iso(ended),
    runMs: ran ? runMsOf(attempt) : null,
    log: logBytes === 0 ? null : { worker, file: logFile(id, task, number), length: logBytes },
    message: messageOf(attempt),
  };
}

function messageOf({ error, code }: EndedAttempt): string | null {
  if (code === endReasons.succeeded.code) return null;
  return (errorMessage(error) || outcomeReason(code).text).slice(0, messageCharsMax);
}
