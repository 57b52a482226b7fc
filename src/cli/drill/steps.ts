// The steps of a drill. Each triggers an event, observes the cluster's reaction, and compares it with a guarantee in
// docs/reference/deployment.md (X27).

import { isRunning } from "../../lib/own-process.ts";
import { pastLimits } from "../../protocol/limits/past.ts";
import type { Cli } from "../invocation/cli.ts";
import { count, duration, plural } from "../../text/format.ts";
import type { Stage } from "./stage.ts";

export interface Check {
  readonly name: "recovery" | "processes" | "handOver" | "undisturbed" | "outcomes";
  readonly kept: boolean;
  readonly text: string;
  /** Null if the check has no time, or if the awaited thing never happened. */
  readonly ms: number | null;
  /** Null if no time is promised. */
  readonly promisedMs: number | null;
}

const untimed = { ms: null, promisedMs: null };

export async function killWorker(stage: Stage, cli: Cli): Promise<Check[]> {
  const { client, id, signal } = stage;
  const { lostAfterMs, term } = await stage.announce(false);
  const { items } = await client.tasks(id, {}, { signal, strong: true });
  const victim = items[0]?.worker ?? "";
  const doomed = items.filter(({ worker }) => worker === victim);
  const processes = (await stage.starts())
    .filter((start) => doomed.some(({ task }) => task === start.task))
    .map(({ pid }) => pid);
  const silence = `the leader is on another machine, and waits for ${duration(lostAfterMs)} of silence`;
  cli.progress(`killed a worker${lostAfterMs === 0 ? "" : `: ${silence}`}`);
  const ms = await timed(stage, lostAfterMs, {
    cause: async () => stage.kill(victim),
    isOver: async () => {
      const starts = await stage.starts();
      return doomed.every((old) =>
        starts.some((one) => one.task === old.task && one.attempt > old.attempt),
      );
    },
  });
  const isSameTerm = (await client.masters({ signal, strong: true })).term === term;
  const haveEnded = await stage.until(async () => !processes.some(isRunning));
  const whose = `A worker was killed. Its ${plural(doomed.length, "task")}`;
  // An election restarts the deadlines of all workers (L7).
  const why = !isSameTerm
    ? " The leader changed during the test, so no time limit applies."
    : lostAfterMs > 0
      ? ` The leader is on another machine, so it first waits for ${duration(lostAfterMs)} of silence.`
      : "";
  const promisedMs = isSameTerm ? lostAfterMs + pastLimits.drillRecoveryMs : null;
  return [
    timeCheck("recovery", ms, promisedMs, {
      happened: (after) => `${whose} ran on the other worker after ${after}.${why}`,
      never: `${whose} did not restart.`,
    }),
    {
      name: "processes",
      kept: haveEnded,
      text: haveEnded ? "Its processes died with it." : "One of its processes is still running.",
      ...untimed,
    },
  ];
}

export async function handOver(stage: Stage, cli: Cli): Promise<Check[]> {
  const { client, id, signal } = stage;
  cli.progress("handing over leadership");
  // The cluster may have become unhealthy since the drill began.
  const { term, standby } = await stage.announce(true);
  const before = await client.job(id, { signal, strong: true });
  const ms = await timed(stage, 0, {
    cause: async () => {
      await client.stepDown({ term, ...(standby && { to: standby }) }, { signal });
      await stage.addTasks(1);
    },
    isOver: async () => (await stage.starts()).some(({ task }) => task === before.tasks),
  });
  const { leader } = await client.status({ signal, strong: true });
  const after = await client.job(id, { signal, strong: true });
  const restarted = after.attemptsLost - before.attemptsLost;
  const what = `The leader handed over to ${leader?.id ?? standby}.`;
  return [
    timeCheck("handOver", ms, pastLimits.drillHandOverMs, {
      happened: (time) => `${what} A new task ran after ${time}.`,
      never: `${what} No new task started.`,
    }),
    {
      name: "undisturbed",
      kept: restarted === 0,
      text:
        restarted === 0
          ? `The ${before.tasks} running tasks kept running.`
          : `${plural(restarted, "running task")} had to restart.`,
      ...untimed,
    },
  ];
}

export async function finish(stage: Stage, cli: Cli): Promise<Check[]> {
  const { client, id, signal } = stage;
  cli.progress("waiting for the tasks to finish");
  await stage.releaseTasks();
  let job = await client.job(id, { signal, strong: true });
  const haveEnded = async () => {
    job = await client.job(id, { signal, strong: true });
    return job.counts.assigned + job.counts.ready === 0;
  };
  await stage.until(haveEnded, 0, 100);
  const attempts = (await stage.starts()).map(({ task, attempt }) => `${task}/${attempt}`);
  const twice = attempts.length - new Set(attempts).size;
  const kept = job.counts.succeeded === job.tasks && twice === 0;
  const text = kept
    ? `All ${job.tasks} tasks succeeded, and no attempt started twice.`
    : `${job.counts.succeeded} of ${job.tasks} tasks succeeded, and ${plural(twice, "attempt")} started twice.`;
  return [{ name: "outcomes", kept, text, ...untimed }];
}

/** Returns the time from just before the trigger until the awaited condition holds, or null if it never does. */
async function timed(
  stage: Stage,
  expectedMs: number,
  { cause, isOver }: { cause(this: void): Promise<void>; isOver(this: void): Promise<boolean> },
): Promise<number | null> {
  const begin = performance.now();
  await cause();
  return (await stage.until(isOver, expectedMs)) ? Math.round(performance.now() - begin) : null;
}

function timeCheck(
  name: Check["name"],
  ms: number | null,
  promisedMs: number | null,
  words: { readonly happened: (time: string) => string; readonly never: string },
): Check {
  const kept = ms !== null && ms <= (promisedMs ?? Infinity);
  // Rounding must not make a time that is too long look like the promised one.
  const timeOf = (n: number) =>
    !kept && duration(n) === duration(promisedMs ?? 0) ? `${count(n)} ms` : duration(n);
  const text = ms === null ? words.never : words.happened(timeOf(ms));
  return { name, kept, text, ms, promisedMs };
}
