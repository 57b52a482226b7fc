// Says that a job keeps files besides its outputs, and downloads them for `skein data get --kept`.

import { join } from "node:path";
import type { Client } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { keptIn } from "../../protocol/data/kept-files.ts";
import type { CommandResult, KeptAttempt, KeptPayload } from "../../protocol/model.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { plural, shortId } from "../../text/format.ts";
import { FilesToSave, type SavedFile } from "../../sdk/data/save-files.ts";
import { readOutcomes } from "../../sdk/results/outcomes.ts";
import type { Cli } from "../invocation/cli.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { makeFolder } from "./save-files.ts";
import { oneLine, type Transfer } from "./transfer.ts";

const pollMs = 100;
/** Most cancelled commands stop within this time, so that the message can say for certain whether files were kept. */
const stopMs = 1_500;

export interface KeptSigns {
  /** The number of results that name kept files. */
  readonly results: number;
  /** Whether an attempt may have ended without a success. */
  readonly hasFailures: boolean;
}

/** Says nothing if no files are kept. */
export async function mentionKept(
  cli: Cli,
  client: Client,
  job: string,
  { results, hasFailures }: KeptSigns,
): Promise<void> {
  // The job's outcome is known, so a failure of this extra read is not an error.
  const signal = AbortSignal.any([cli.io.signal, AbortSignal.timeout(2 * stopMs)]);
  const kept = hasFailures
    ? await ofFailures(client, job, signal, stopMs).catch(() => undefined)
    : undefined;
  const failures = kept?.attempts.length ?? 0;
  const sentences = [
    results > 0 && `${plural(results, "task")} wrote files besides the outputs.`,
    failures > 0 && `${plural(failures, "unsuccessful attempt")} wrote files.`,
    kept?.stopping && `${plural(kept.stopping, "command")} may leave files after stopping.`,
  ].filter(Boolean);
  if (sentences.length === 0) return;
  cli.sayNext(`${sentences.join(" ")} They are kept with the job.`, [
    "save",
    `skein data get ${shortId(job)} --kept`,
  ]);
}

export interface KeptRequest {
  readonly job: string;
  /** All tasks if undefined. */
  readonly task?: number | undefined;
  readonly path: string | undefined;
  readonly json: boolean;
}

export async function getKept(
  cli: Cli,
  client: Client,
  transfer: Transfer,
  { job, task: only, path, json }: KeptRequest,
): Promise<void> {
  const { signal } = transfer;
  const { id } = await client.job(job, { signal });
  const folder = path ?? `${shortId(id)}-kept`;
  const onProblem = (task: number, error: unknown) => {
    if (!(error instanceof SkeinError) || error.code !== "not_found") throw error;
    cli.exitCode = exitCodes.failed;
    cli.say(oneLine(`Not all files from task ${shortId(id)}/${task} were saved: ${error.message}`));
  };
  const onWait = () => cli.say("Waiting for the job's cancelled commands to stop.");
  const all: KeptAttempt[] = (await ofFailures(client, id, signal, Infinity, onWait)).attempts;
  for await (const outcome of readOutcomes(client, id, { follow: false, signal }, onProblem)) {
    const kept = outcome.state === "succeeded" && keptIn(outcome.value);
    if (kept) all.push({ task: outcome.task, attempt: outcome.attempt, ...kept });
  }
  const wanted = all.filter(({ task }) => only === undefined || task === only);
  if (wanted.length > 0) await makeFolder(folder);
  const saved: SavedFile[] = [];
  let unsaved = 0;
  for (const one of wanted) {
    try {
      for (const files of await filesOf(one, folder, client, signal))
        for (const file of await transfer.save(files)) saved.push(file);
    } catch (error) {
      onProblem(one.task, error);
      unsaved++;
    }
  }
  if (json) return cli.json({ job: id, files: saved });
  const [first, second] = wanted;
  if (!first) return cli.say("Nothing was saved: the job keeps no files besides its outputs.");
  if (unsaved === wanted.length) return;
  const destination = join(folder, folderOf(second ? { task: "N", attempt: "N" } : first));
  const text = `Saved the files of ${plural(wanted.length - unsaved, "attempt")} in ${oneLine(destination)}.`;
  cli.say(`${cli.err.symbols.ok} ${text}`);
}

function folderOf({ task, attempt }: Record<"task" | "attempt", number | string>): string {
  return `task-${task}/attempt-${attempt}`;
}

/** In the order in which they must be saved, because a directory replaces whatever has its name. */
async function filesOf(kept: KeptAttempt, folder: string, client: Client, signal: AbortSignal) {
  const directory = ({ hash, size }: KeptPayload) => {
    const files = new FilesToSave(folder);
    files.add({ hash, size, encoding: "tar", name: folderOf(kept) });
    return files;
  };
  if ("hash" in kept && !kept.isResult) return [directory(kept)];
  const result: CommandResult = JSON.parse(
    "result" in kept
      ? kept.result
      : new TextDecoder().decode(await client.payload(kept.hash, { signal })),
  );
  const outputs = new FilesToSave(join(folder, folderOf(kept), "out"));
  outputs.addOutputs(result);
  const others = keptIn(result);
  return others ? [directory(others), outputs] : [outputs];
}

/** A task is cancelled before its command has stopped, so this waits for those commands. */
async function ofFailures(
  client: Client,
  job: string,
  signal: AbortSignal,
  timeoutMs: number,
  onWait?: () => void,
) {
  const until = performance.now() + timeoutMs;
  for (let polls = 0; ; polls++) {
    // Masters before 0.12.0 keep no such files.
    const { kept = { attempts: [], stopping: 0 } } = await client.job(job, { kept: true, signal });
    if (kept.stopping === 0 || performance.now() >= until) return kept;
    if (polls === 0) onWait?.();
    await delay(pollMs * Math.min(polls + 1, 5), signal);
  }
}
