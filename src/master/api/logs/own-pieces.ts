// Keeps a worker's token from writing into the logs of other workers' tasks (D7).

import { crc32 } from "node:zlib";
import { attemptOf, workerOf } from "../../../core/columns.ts";
import type { State } from "../../../core/state.ts";
import { decodePieces, encodePiece, type LogPiece } from "../../../protocol/log-push.ts";
import { readState } from "../../deciding/loop/propose.ts";
import type { Archive } from "../../storage/archive/archive.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { idsFor, idsWithToken } from "../../../core/tokens/token-table.ts";

type IsSender = (worker: string) => boolean;

/** A backlog has thousands of retired jobs in one push. Other reads of the archive get a turn in between. */
const jobsAtOnce = 128;

/**
 * Returns the body without the pieces of tasks that this worker did not run. Refusing the whole body would
 * lose good output, because an honest worker also sends such pieces: their job may have left the archive.
 */
export async function ownPieces(
  context: ApiContext,
  { bearer: { name, hash, shared }, request }: Call<"pushLogs">,
  body: Uint8Array,
): Promise<Uint8Array> {
  const { loop } = context.master;
  // While no worker has a token of its own, a shared token is good for all of them.
  if (shared && loop.peek((state) => idsWithToken(state, "worker").size === 0)) return body;
  const sender = { name, isSender: loop.peek((state) => idsFor(state, hash)) };
  const pieces = decodePieces(body, crc32);
  const olderOf = (some: readonly LogPiece[]) => (state: State) =>
    some.filter((one) => !isLatest(state, sender.isSender, one));
  const unconfirmed = await notRunBy(context, sender, loop.peek(olderOf(pieces)));
  if (unconfirmed.length === 0) return body;
  // A standby may get the output before it has read the assignment.
  await context.journalEnd.reach();
  // An attempt leaves the leader's state when the next is decided, but enters the archive only with that commit.
  const older = await readState(context.master, olderOf(unconfirmed));
  const foreign = new Set(await notRunBy(context, sender, older));
  const [first] = foreign;
  if (!first) return body;
  const attempt = `attempt ${first.attempt} of ${first.job}/${first.task}`;
  const detail = `${name} is not known to have run ${attempt}, so that output was dropped.`;
  context.master.refusals.request(
    request.raw,
    { code: "forbidden", detail, instance: request.id },
    name,
  );
  const own = pieces.filter((piece) => !foreign.has(piece));
  return new Uint8Array(Buffer.concat(own.map((piece) => encodePiece(piece, crc32))));
}

async function notRunBy(
  { master }: ApiContext,
  { name, isSender }: { readonly name: string; readonly isSender: IsSender },
  older: readonly LogPiece[],
): Promise<LogPiece[]> {
  const byJob = new Map<string, LogPiece[]>(older.map(({ job }) => [job, []]));
  for (const piece of older) byJob.get(piece.job)?.push(piece);
  const foreign: LogPiece[][] = [];
  // Small jobs retire before their output arrives, so one archive read checks them all.
  const ended = new Set(
    byJob.size > 0 ? await master.archive.endedBy(name, [...byJob.keys()]) : [],
  );
  const jobs = [...byJob].filter(([id, own]) => !ended.has(id) || own.some(({ task }) => task > 0));
  for (let from = 0; from < jobs.length; from += jobsAtOnce) {
    const some = jobs.slice(from, from + jobsAtOnce);
    const asked = some.map(([id, own]) => notArchived(master.archive, isSender, id, own));
    foreign.push(...(await Promise.all(asked)));
  }
  return foreign.flat();
}

/** The state knows only the latest attempt of each task. That covers almost every piece. */
function isLatest(state: State, isSender: IsSender, { job: id, task, attempt }: LogPiece): boolean {
  const tasks = state.jobs.get(state.jobNumbers.get(id) ?? 0)?.tasks;
  if (!tasks || task >= tasks.count || attemptOf(tasks, task) !== attempt) return false;
  const worker = state.workers.get(workerOf(tasks, task));
  return worker !== undefined && isSender(worker.info.id);
}

async function notArchived(
  archive: Archive,
  isSender: IsSender,
  id: string,
  pieces: LogPiece[],
): Promise<LogPiece[]> {
  const [job] = await archive.job(id);
  if (!job) return pieces;
  // One archive read checks the entire backlog of a retired job, which may have thousands of pieces.
  const ran = job.retired
    ? await archive.ranTasks(
        job.number,
        pieces.map(({ task }) => task),
      )
    : [];
  const ended = new Set(
    ran.filter(({ worker }) => worker && isSender(worker)).map(({ task }) => task),
  );
  const foreign: LogPiece[] = [];
  for (const piece of pieces.filter(({ task }) => !ended.has(task))) {
    const { outcome, attempts } = await archive.task(job.number, piece.task);
    const isOwn = [outcome, ...attempts].some(
      (one) => one?.worker && isSender(one.worker) && one.attempt === piece.attempt,
    );
    if (!isOwn) foreign.push(piece);
  }
  return foreign;
}
