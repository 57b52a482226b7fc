/**
 * Counts violations at the end of a run, from the records of clients, user code and the cluster.
 *
 * - Lost: an acknowledged task lacks its correct outcome, according to its client or the cluster.
 * - Doubled: a task has two outcomes, or a submit created two jobs.
 * - Restarted: a task started twice or has a second attempt, although its worker stayed alive. A second
 *   attempt is correct for a task that was assigned to a killed worker but had not started.
 */
import { resultOf } from "./tasks.ts";
import type { World } from "./world.ts";

export interface Audit {
  readonly jobs: number;
  readonly tasks: number;
  readonly lost: number;
  readonly doubled: number;
  readonly restarted: number;
  /** Descriptions of the first few violations. */
  readonly wrong: readonly string[];
}

const readersMax = 8;
const sentencesMax = 20;

/** Call this after the load has stopped. `excused` holds the tasks that ran on a killed worker. */
export async function audit(world: World, excused: ReadonlySet<string>): Promise<Audit> {
  const { load, notes, skein } = world;
  const wrong = [...load.failures];
  let lost = load.failures.length;
  let doubled = 0;
  const jobs = [...load.jobs.keys()];
  const readers = Array.from({ length: readersMax }, async () => {
    for (let id = jobs.pop(); id !== undefined; id = jobs.pop()) {
      const found = await auditJob(world, id);
      lost += found.lost;
      doubled += found.doubled;
      wrong.push(...found.wrong);
    }
  });
  await Promise.all(readers);
  const { total } = await skein.client.jobs();
  if (total !== load.jobs.size)
    wrong.push(`${total} jobs, but ${load.jobs.size} were acknowledged`);
  doubled += Math.max(0, total - load.jobs.size);
  notes.read();
  const starts = new Map<string, number>();
  for (const { task } of notes.starts) starts.set(task, (starts.get(task) ?? 0) + 1);
  const { deathsFrom } = world;
  const again = notes.starts.filter(({ attempt, at }) => attempt > 1 && at < deathsFrom);
  const second = new Set(again.map(({ task }) => task));
  for (const [task, count] of starts) if (count > 1) second.add(task);
  const restarted = [...second].filter((task) => !excused.has(task));
  for (const task of restarted) wrong.push(`${task} was started again: ${starts.get(task)}`);
  const never = load.tasks - starts.size;
  if (never !== 0) wrong.push(`${load.tasks} tasks, but ${starts.size} were started`);
  const shown = wrong.slice(0, sentencesMax);
  const { size } = load.jobs;
  return {
    jobs: size,
    tasks: load.tasks,
    lost,
    doubled,
    restarted: restarted.length,
    wrong: shown,
  };
}

/** Checks the outcomes that the cluster reports for a job. */
async function auditJob({ load, skein }: World, id: string) {
  const inputs = load.jobs.get(id) ?? [];
  const seen = new Map<number, unknown>();
  const wrong: string[] = [];
  let doubled = 0;
  for await (const outcome of skein.job<string>(id).outcomes()) {
    if (seen.has(outcome.task)) {
      doubled++;
      wrong.push(`${id}/${outcome.task} has more than one outcome`);
    }
    seen.set(outcome.task, outcome.state === "succeeded" ? outcome.value : outcome.state);
  }
  let lost = 0;
  for (const [task, input] of inputs.entries()) {
    if (seen.get(task) === resultOf(input)) continue;
    lost++;
    wrong.push(`${id}/${task} has the outcome ${String(seen.get(task))}`);
  }
  return { lost, doubled, wrong };
}
