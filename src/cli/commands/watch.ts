// skein watch [JOB]: shows the cluster or a job live, until Ctrl-C or the end of the job.

import type { Command } from "commander";
import { createClient } from "../../client/client.ts";
import { SkeinError, type Client, type JobView } from "../../client/index.ts";
import type { ServiceView } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import type { Cli } from "../invocation/cli.ts";
import { transportTo, type ClusterOptions } from "../connection/connection.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { duration } from "../../text/format.ts";
import { clusterOptions, described, jsonOption } from "../invocation/options.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import { findStuckJob, attentionNotice } from "../task-output/attention.ts";
import { doneTasks, hasEnded } from "../text/job-text.ts";
import { clusterFrame, clusterLine, gridRowsMax, jobFrame, jobLine } from "../watch/frames.ts";
import type { JobSeen } from "../watch/frames.ts";
import { Screen, sizeOf, type ScreenSize } from "../watch/screen.ts";

export function defineWatch(watch: Command, cli: Cli): void {
  const text =
    "Show the cluster or a job live, updated every second until you press q or Ctrl-C, or the job finishes.\n" +
    "In a pipe or file, prints one line per change.";
  described(watch, text, [
    "skein watch",
    "skein watch 4f2a",
    "skein watch 4f2a --json | jq .job.counts",
  ]);
  clusterOptions(
    jsonOption(watch, "print one line of JSON per change").argument(
      "[job]",
      "job id, or a prefix of it",
      jobArgument,
    ),
  ).action(async (job: string | undefined, options: ClusterOptions) => {
    const cluster = await cli.cluster(options);
    const { masters, token, hint } = cluster;
    // The shared connection prints network errors, but this command draws them, so it needs its own client.
    const client = createClient({
      masters,
      token,
      retryMs: askMs,
      transport: transportTo(cluster),
    });
    const source = job === undefined ? ofCluster(client, cli) : ofJob(client, job, cli);
    await follow(source, hint, options, cli);
  });
}

const everyMs = 1_000;
/** How long to retry before reporting that no master responds. */
const askMs = 2_000;
const seriesEvery = 10;
const waitingEvery = 2;
const pictureEvery = 2;
const errorsEvery = 5;
const secondsKept = 120;

/** The cluster or job to poll. */
interface Source {
  ask(signal: AbortSignal): Promise<WatchSnapshot>;
}

interface WatchSnapshot {
  /** A one-line summary, also used to detect changes. */
  readonly line: string;
  readonly document: object;
  readonly stuckJob?: JobView | undefined;
  readonly frame: (size: ScreenSize) => string[];
  /** The exit code, once the job has ended. */
  readonly end?: number | undefined;
}

async function follow(
  source: Source,
  hint: string,
  { json }: ClusterOptions,
  cli: Cli,
): Promise<void> {
  const { io } = cli;
  const stop = new AbortController();
  const quit = () => stop.abort(new Error("the watch has stopped"));
  const stops = [io.onInterrupt(quit), io.onTerminate(quit)];
  const signal = AbortSignal.any([stop.signal, io.signal]);
  const live = io.stdout.isTTY && io.env["TERM"] !== "dumb" && !json;
  if (live && io.onKey) stops.push(io.onKey((key) => key === "q" && quit()));
  using screen = new Screen(io.stdout, cli.out);
  const notice = attentionNotice(cli);
  const show = (seen: WatchSnapshot, failure: string | undefined) => {
    if (live) {
      const lines = seen.frame(sizeOf(io.stdout));
      return screen.draw(failure === undefined ? lines : [cli.out.red(failure), ...lines]);
    }
    const at = new Date(io.now()).toISOString();
    if (json) cli.jsonLine({ at, ...seen.document });
    else cli.print(`${at}  ${seen.line}\n`);
  };
  try {
    await poll(source, signal, hint, (seen, failure, changed) => {
      if (live || changed) show(seen, failure);
      if (!live) notice(seen.stuckJob);
      cli.exitCode = seen.end ?? exitCodes.ok;
    });
  } catch (error) {
    if (!stop.signal.aborted) throw error;
  } finally {
    for (const undo of stops) undo();
  }
}

/**
 * Polls until the job ends or the signal aborts. After the first response, transient errors are shown and
 * retried.
 */
async function poll(
  source: Source,
  signal: AbortSignal,
  hint: string,
  take: (seen: WatchSnapshot, failure: string | undefined, changed: boolean) => void,
): Promise<void> {
  let last: WatchSnapshot | undefined;
  let since = 0;
  for (;;) {
    try {
      const seen = await source.ask(signal);
      take(seen, undefined, seen.line !== last?.line);
      if (seen.end !== undefined) return;
      [last, since] = [seen, performance.now()];
    } catch (error) {
      if (!(error instanceof SkeinError) || !passes.has(error.code) || signal.aborted) throw error;
      if (!last) throw new SkeinError(error.code, error.message, { cause: error, hint });
      const old = duration(performance.now() - since);
      take(last, `No master is reachable: this view is ${old} old.`, false);
    }
    await delay(everyMs, signal);
  }
}

/** Transient errors, which a new leader or a restarted master resolves. */
const passes: ReadonlySet<string> = new Set([
  "unreachable",
  "not_leading",
  "stalled",
  "outcome_unknown",
  "overloaded",
]);

function ofCluster(client: Client, cli: Cli): Source {
  let asks = 0;
  let series: Awaited<ReturnType<Client["series"]>> | undefined;
  let waiting: readonly JobView[] = [];
  return {
    ask: async (signal) => {
      const turn = asks++;
      const [view, newer] = await Promise.all([
        client.overview({ signal }),
        turn % seriesEvery === 0 ? client.series({ span: "15m" }, { signal }) : series,
      ]);
      series = newer;
      if (view.jobs.unfinished <= view.running.length) waiting = [];
      else if (cli.io.stdout.isTTY && turn % waitingEvery === 0) {
        const limit = sizeOf(cli.io.stdout).rows;
        const filter = "state:unfinished";
        waiting = (await client.jobs({ filter, limit }, { signal })).items;
      }
      const services = view.services ? await servicesOf(client, signal) : undefined;
      return {
        line: clusterLine(view, services),
        document: { overview: view, ...(services && { services }) },
        frame: (size) => clusterFrame(view, { series, waiting, services }, size, cli.out),
      };
    },
  };
}

/** Only the leader counts calls. If it cannot be reached, the list of a standby will do. */
async function servicesOf(client: Client, signal: AbortSignal): Promise<readonly ServiceView[]> {
  const page = await client.services({ signal });
  if (page.items.every(({ calls }) => calls !== null)) return page.items;
  const fromLeader = client.services({ signal, strong: true, retryMs: everyMs });
  return (await fromLeader.catch(() => page)).items;
}

function ofJob(client: Client, id: string, cli: Cli): Source {
  let asks = 0;
  let before: { readonly done: number; readonly at: number } | undefined;
  let last: JobSeen | undefined;
  return {
    ask: async (signal) => {
      const job = await client.job(id, { signal });
      const turn = asks++;
      const over = hasEnded(job);
      const cells = sizeOf(cli.io.stdout).columns * gridRowsMax;
      const [stuckJob, grid, errors] = await Promise.all([
        over ? undefined : findStuckJob(client, job, signal),
        over || turn % pictureEvery === 0 ? client.grid(job.id, { cells }, { signal }) : last?.grid,
        job.counts.failed > 0 && (over || turn % errorsEvery === 0)
          ? client.errors(job.id, { signal })
          : last?.errors,
      ]);
      const at = performance.now();
      const done = doneTasks(job);
      const rate = before
        ? ((done - before.done) / Math.max(1, at - before.at)) * 1_000
        : undefined;
      before = { done, at };
      const ended = [...(last?.ended ?? []), ...(rate === undefined ? [] : [rate])];
      const seen: JobSeen = { job, stuckJob, grid, errors, ended: ended.slice(-secondsKept) };
      last = seen;
      const code = job.state === "succeeded" ? exitCodes.ok : exitCodes.failed;
      return {
        line: jobLine(job),
        document: { job },
        stuckJob,
        frame: (size) => jobFrame(seen, size, cli.io.now(), cli.out),
        end: over ? code : undefined,
      };
    },
  };
}
