// GET /v1/jobs/:job/logs: lines of all attempts of a job, merged by the time they were printed (docs/internals/logs.md).

import type { JobLogsView } from "../../../protocol/views.ts";
import { lineId, type LogLine } from "../../storage/logs/log-calls.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { findJob, readJob } from "../jobs/lookup.ts";
import { decodeCursor, encodeCursor, startOfLog } from "./job-logs-cursor.ts";
import { pushPauseMs } from "./push-logs.ts";

/** A request searches for at most this long, then returns a cursor. */
const pollMs = 2_000;
/** Output reaches a master within this time, plus the workers' pause between pushes. */
const lateMs = 2_000;
/** The most missing parts that are named. The rest are counted. */
const namedMax = 3;

/** How often an empty log is read again while its output is on the way. */
export const againMs = 50;

export async function handleJobLogs(
  context: ApiContext,
  { params, query }: Call<"jobLogs">,
): Promise<RouteResponse<"jobLogs">> {
  const { clock } = context;
  const number = await findJob(context, params.job);
  const { ended, ...found } = await readJob(
    context,
    number,
    (job) => ({
      id: job.id,
      created: job.createdWall,
      ended: job.ended === "" ? null : job.endedWall,
    }),
    (row) => ({ id: row.id, created: row.created, ended: row.ended }),
  );
  let page = await readPage(context, found, query);
  const isWhole =
    (query.cursor ?? query.grep ?? query.since) === undefined && query.stream === "both";
  if (page.items.length > 0 || !isWhole || ended === null) return page;
  // A short job ends before its output arrives, and its caller should not conclude that it printed nothing.
  const until = clock.now() + Math.min(lateMs, ended + lateMs - clock.wall());
  while (page.items.length === 0 && clock.now() < until && (await hasPrinted(context, number))) {
    await new Promise<void>((resolve) => clock.after(againMs, resolve));
    page = await readPage(context, found, query);
  }
  return page;
}

/** Checks only the first tasks, because a job with many tasks runs long enough for its output to arrive. */
async function hasPrinted({ master }: ApiContext, job: number): Promise<boolean> {
  const { items } = await master.archive.results(job, { from: 0, count: 256, values: false });
  return items.some(({ logBytes }) => logBytes > 0);
}

async function readPage(
  { clock, master }: ApiContext,
  { id: job, created }: { readonly id: string; readonly created: number },
  query: Call<"jobLogs">["query"],
): Promise<JobLogsView> {
  const { grep = "", since = 0, stream, limit, cursor } = query;
  const of = nameOf(job, grep, since, stream);
  const items = new Map<string, LogLine>();
  const silent = new Set<string>();
  const unread = master.database?.logs.partial(created);
  const missing = new Set<string>(unread === undefined ? [] : [unread]);
  let at = cursor === undefined ? startOfLog : decodeCursor(cursor, of);
  let more = true;
  const until = clock.now() + pollMs;
  while (more && items.size < limit) {
    const ask = { job, ...at, since, grep, stream, limit: limit - items.size };
    const page = await master.keptLogs.lines(ask);
    // Masters may have split a log differently, so the same line can appear twice.
    for (const line of page.lines) items.set(lineId(line.place), line);
    for (const address of page.silent) silent.add(address);
    for (const words of page.missing) missing.add(words);
    more = page.upTo !== null;
    at = more
      ? { from: at.from, to: page.to, after: page.upTo }
      : { from: { ...at.from, ...page.to }, to: null, after: null };
    if (clock.now() > until) break;
  }
  const here = encodeCursor(at, of);
  return {
    items: [...items].map(([id, { place, at: time, stream: which, text }]) => {
      const [, task, attempt] = place;
      return { id, task, attempt, at: new Date(time).toISOString(), stream: which, text };
    }),
    nextCursor: more ? here : null,
    cursor: here,
    lateMs: lateMs + pushPauseMs(master),
    ...(silent.size + missing.size > 0 && { partial: partialOf([...silent], [...missing]) }),
  };
}

function partialOf(silent: readonly string[], missing: readonly string[]): string {
  const words = missing.slice(0, namedMax);
  if (missing.length > namedMax) words.push(`${missing.length - namedMax} more parts are corrupt`);
  if (silent.length > 0) words.unshift(`no response from ${silent.join(", ")}`);
  return words.join("; ");
}

/** A short hash that identifies a query. */
function nameOf(job: string, grep: string, since: number, stream: string): string {
  let hash = 7;
  for (const char of `${job} ${since} ${stream} ${grep}`) {
    hash = (Math.imul(hash, 31) + (char.codePointAt(0) ?? 0)) >>> 0;
  }
  return hash.toString(36);
}
