/**
 * `npm run bench -- replay [--quick] [--only short,long,waiting,queues,retries]`
 *
 * Runs a load, asks what-if for another number of workers, and then really runs the load with that number. The
 * second run is measured from the views of its jobs and attempts, so no code of the replay judges itself.
 * `--quick` only shows that it all runs.
 */
import type { Skein } from "skein";
import { ProcessCluster } from "../../test/processes/process-cluster.ts";
import { figure, type Row } from "../rows.ts";
import { percentile } from "../statistics.ts";
import { runSuite } from "../suite.ts";
import { loads, type Load } from "./loads.ts";

export function runReplay(args: readonly string[]): Promise<void> {
  return runSuite("replay", args, (quick) =>
    Object.fromEntries(
      Object.entries(loads).map(([name, load]) => [name, () => compare(load, quick ? 0.2 : 1)]),
    ),
  );
}

async function compare(load: Load, scale: number): Promise<Row[]> {
  const [before, after] = load.workers;
  const view = await afterRun(load, scale, before, ({ client }) =>
    client.whatIf({ workers: after - before }),
  );
  const second = await afterRun(load, scale, after, measure);
  const row = (what: string, key: keyof typeof second, atMost: number): Row => {
    const [predicted = Number.NaN, real] = [view.changed?.[key], second[key]];
    const value = (100 * Math.abs(predicted - real)) / real;
    const [first, said, was] = [view.really[key], predicted, real].map((ms) => figure(ms / 1_000));
    return {
      what: `${load.what}, ${before} → ${after} workers: ${what}`,
      value,
      unit: "% off",
      goal: { atMost },
      note: view.refused ?? `from ${first} s: predicted ${said} s, actual ${was} s`,
      samples: [value],
    };
  };
  return [row("length", "lengthMs", 5), row("median wait", "waitMedianMs", 10)];
}

async function afterRun<T>(
  load: Load,
  scale: number,
  workers: number,
  read: (skein: Skein) => Promise<T>,
): Promise<T> {
  await using cluster = await ProcessCluster.start({ workers });
  await using skein = await cluster.connect();
  await load.run(skein, scale);
  return await read(skein);
}

/** A task waits from its job's submit until its first attempt starts. */
async function measure(skein: Skein): Promise<{ lengthMs: number; waitMedianMs: number }> {
  const { items: jobs } = await skein.client.jobs({ limit: 1_000 });
  const waits: number[] = [];
  for (const { id, created } of jobs) {
    const starts = await firstStarts(skein, id);
    waits.push(...starts.map((start) => start - Date.parse(created)));
  }
  const began = Math.min(...jobs.map(({ created }) => Date.parse(created)));
  const ended = Math.max(...jobs.map((job) => Date.parse(job.ended ?? "")));
  return { lengthMs: ended - began, waitMedianMs: percentile(waits, 0.5) };
}

async function firstStarts({ client }: Skein, job: string): Promise<number[]> {
  const starts = new Map<number, number>();
  let cursor: string | undefined;
  do {
    const page = await client.jobAttempts(job, { limit: 1_000, cursor });
    for (const { task, started } of page.items) {
      if (started !== null)
        starts.set(task, Math.min(starts.get(task) ?? Infinity, Date.parse(started)));
    }
    cursor = page.nextCursor ?? undefined;
  } while (cursor !== undefined);
  const { total } = await client.tasks(job, { limit: 1 });
  if (starts.size !== total)
    throw new Error(`job ${job} lists starts of ${starts.size} of its ${total} tasks`);
  return [...starts.values()];
}
