// Streams a task's output across all its attempts, until the task ends.

import { wholeWhy } from "../../client/from-leader.ts";
import type { Client, TaskDetailView } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { hasNoLog } from "../../display/summary-text.ts";
import type { Cli } from "../invocation/cli.ts";
import { truncate } from "../text/render.ts";
import { hasEnded } from "../text/job-text.ts";
import { BuildOutput } from "./build-output.ts";
import type { Delivered } from "./cut-output.ts";
import { sayTaskStuck } from "./attention.ts";
import { writeOutput } from "../invocation/write-output.ts";

export interface TaskAddress {
  readonly job: string;
  readonly task: number;
}

interface OutputRecord {
  readonly stream: "stdout" | "stderr";
  readonly bytes: Uint8Array;
  readonly missing?: boolean;
}

interface AttemptReading {
  readonly attempt: number;
  readonly signal: AbortSignal;
  readonly write: (record: OutputRecord) => Promise<void>;
  /** Receives the master's explanation if there is no log. By default, it is printed. */
  readonly onLost?: (why: string) => void;
}

const pollMsFirst = 10;
const pollMsMax = 250;
/** A held or parked task may wait for days. */
const stuckPollMs = 1_000;
const missingTries = 4;
const missingMs = 50;
/** A log that is missing this long after its attempt will not come, and a job may have thousands of them. */
const settledMs = 10 * 60_000;
/** If the task has not started after this long, the progress line shows why. */
export const whyAfterMs = 1_000;
const whyEveryMs = 2_000;

/** Writes stdout to stdout and stderr to stderr. */
export async function followTask(
  client: Client,
  address: TaskAddress,
  cli: Cli,
  signal: AbortSignal,
): Promise<void> {
  const write = (record: OutputRecord) => writeRecord(record, cli);
  for await (const { attempt } of startedAttempts(client, address, cli, signal))
    await followAttempt(client, address, cli, { attempt, signal, write });
}

/**
 * Yields each attempt as it begins, with the number of failures before it, until the task ends. Meanwhile it shows
 * why the task waits.
 */
export async function* startedAttempts(
  client: Client,
  { job, task }: TaskAddress,
  cli: Cli,
  signal: AbortSignal,
): AsyncGenerator<AttemptView & { readonly failures: number }> {
  let shown = 0;
  let toldAfter: number | undefined;
  let pollMs = pollMsFirst;
  let whyAt = performance.now() + whyAfterMs;
  for (;;) {
    const view = await client.task(job, task, { signal });
    const next = view.attempts.find((one) => one.attempt > shown && mayHavePrinted(one));
    if (next) {
      cli.progress("");
      const failed = view.attempts.filter((one) => one.attempt < next.attempt && one.charged);
      yield { ...next, failures: failed.length };
      shown = next.attempt;
      pollMs = pollMsFirst;
      continue;
    }
    if (hasEnded(view)) return;
    if (view.asks ?? view.parked) {
      cli.progress("");
      if (toldAfter !== view.attempt) sayTaskStuck(view, cli);
      toldAfter = view.attempt;
      pollMs = stuckPollMs;
    } else if (performance.now() >= whyAt) {
      await sayWhy(client, view, cli, signal);
      whyAt = performance.now() + whyEveryMs;
    }
    await delay(pollMs, signal);
    pollMs = Math.min(pollMsMax, pollMs * 2);
  }
}

/** Like `followAttempt`, but with a command's exact stdout, and the build of an environment as one line of progress. */
export async function followAttemptBriefly(
  client: Client,
  address: TaskAddress,
  cli: Cli,
  reading: AttemptReading,
): Promise<Delivered> {
  const builds = new BuildOutput(cli, reading.write);
  const delivered = { stdout: 0, stderr: 0 };
  const write = (record: OutputRecord) => {
    if (!record.missing) delivered[record.stream] += record.bytes.length;
    return builds.push(record);
  };
  await followAttempt(client, address, cli, { ...reading, write, unmasked: true });
  await builds.end();
  return delivered;
}

/** A cancelled attempt may have a log although its record has none. */
export function mayHavePrinted(attempt: AttemptView): boolean {
  return attempt.state !== "given_back" || !hasNoLog(attempt);
}

/** Streams one attempt's output until the attempt ends. */
async function followAttempt(
  client: Client,
  { job, task }: TaskAddress,
  cli: Cli,
  { attempt, signal, write, onLost, unmasked }: AttemptReading & { readonly unmasked?: boolean },
): Promise<void> {
  // A log can disappear while it is being read, and what was written must not be repeated.
  let from = 0;
  for (let tries = 1; ;) {
    try {
      const options = { attempt, from, unmasked, follow: true, signal };
      for await (const record of client.logs(job, task, options)) {
        from = record.end;
        // The master may report missing output before it knows that the attempt never started.
        const nothing =
          record.missing && (await printedNothing(client, { job, task }, attempt, signal));
        if (!nothing) await write(record);
      }
      return;
    } catch (error) {
      if (signal.aborted || !isMissing(error)) throw error;
      const { attempts, reusedFrom } = await client.task(job, task, { signal });
      const one = attempts.find((other) => other.attempt === attempt);
      if (one && hasNoLog(one)) return;
      // A result that a resumed map has copied is older than its `ended`.
      const isOld = reusedFrom ?? (one?.ended && cli.io.now() - Date.parse(one.ended) > settledMs);
      // Lost output is not an error: the task can still succeed on another worker.
      if (tries === missingTries || isOld)
        return onLost ? onLost(error.message) : cli.say(cli.err.dim(error.message));
      // The output of a very short attempt may not have reached the disk yet.
      await delay(missingMs * tries, signal);
      // Tries do not count while the attempt runs, because a busy worker may not have created the log yet.
      if (!one || one.ended !== null) tries++;
    }
  }
}

/** Whether the error means that the log does not exist. */
export function isMissing(error: unknown): error is SkeinError {
  return error instanceof SkeinError && error.code === "not_found";
}

/** Whether the attempt was given back or ended without a log. */
export async function printedNothing(
  client: Client,
  { job, task }: TaskAddress,
  attempt: number | undefined,
  signal: AbortSignal,
): Promise<boolean> {
  const one = await attemptOf(client, { job, task }, attempt, signal);
  return one !== undefined && hasNoLog(one);
}

type AttemptView = TaskDetailView["attempts"][number];

export async function attemptOf(
  client: Client,
  { job, task }: TaskAddress,
  attempt: number | undefined,
  signal: AbortSignal,
): Promise<AttemptView | undefined> {
  const { attempts } = await client.task(job, task, { signal });
  return attempt === undefined
    ? attempts.findLast((one) => one.reason !== "superseded")
    : attempts.find((a) => a.attempt === attempt);
}

export async function writeRecord(
  { stream, bytes }: OutputRecord,
  cli: Cli,
  options?: { readonly byLine: boolean },
): Promise<void> {
  if (!writeOutput(cli, stream, bytes, options))
    await (stream === "stdout" ? cli.io.stdout : cli.io.stderr).drained();
}

export async function sayWhy(
  client: Client,
  { job, task }: TaskAddress,
  cli: Cli,
  signal: AbortSignal,
): Promise<void> {
  if (!cli.canShowProgress) return;
  const { verdict } = await wholeWhy({ signal }, (call) => client.why(job, task, call));
  cli.progress(waitingLine(verdict, cli));
}

export function waitingLine(verdict: string, cli: Cli): string {
  return truncate(`waiting: ${verdict}`, (cli.io.stderr.columns ?? 80) - 1, cli.err);
}
