/**
 * Counts violations at the end of a run, from the records of clients, user code and the cluster.
 *
 * - Lost: an acknowledged task lacks its correct outcome, according to its client or the cluster.
 * - Doubled: a task has two outcomes, or a submit created two jobs.
 * - Restarted: a task started twice, or the cluster gave up one of its attempts, although its worker stayed
 *   alive. An attempt number above 1 does not show that. A task that was sent ahead and then recalled starts
 *   for the first time under a new number (W8). So does one that was assigned to a killed worker.
 */
import type { Start } from "./notes.ts";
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
  const restarted = await findRestarted(notes.starts, {
    excused,
    deathsFrom: world.deathsFrom,
    async attemptsOf(task) {
      const [job = "", number] = task.split("/");
      return (await skein.client.task(job, Number(number))).attempts;
    },
  });
  wrong.push(...restarted);
  const started = new Set(notes.starts.map(({ task }) => task)).size;
  if (started !== load.tasks) wrong.push(`${load.tasks} tasks, but ${started} were started`);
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

export interface RestartEvidence {
  readonly excused: ReadonlySet<string>;
  /** When the first worker was killed. */
  readonly deathsFrom: number;
  /** The cluster's record of a task's attempts. */
  attemptsOf(
    task: string,
  ): Promise<readonly { readonly attempt: number; readonly state: string }[]>;
}

/** Describes each restarted task. Only user code counts the starts, so the cluster's record cannot excuse one. */
export async function findRestarted(
  starts: readonly Pick<Start, "task" | "attempt" | "at">[],
  evidence: RestartEvidence,
): Promise<string[]> {
  const counts = new Map<string, number>();
  for (const { task } of starts) counts.set(task, (counts.get(task) ?? 0) + 1);
  const found = new Map<string, string>();
  for (const { task, attempt, at } of starts) {
    if (evidence.excused.has(task)) continue;
    const count = counts.get(task) ?? 0;
    if (count > 1) found.set(task, `${task} started ${count} times`);
    else if (attempt > 1 && at < evidence.deathsFrom) {
      const earlier = (await evidence.attemptsOf(task)).filter((one) => one.attempt < attempt);
      if (earlier.filter(({ state }) => state === "given_back").length === attempt - 1) continue;
      const ends = earlier.map(({ state }) => state).join(", ") || "no recorded attempt";
      found.set(task, `${task} started as attempt ${attempt}, after: ${ends}`);
    }
  }
  return [...found.values()];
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
