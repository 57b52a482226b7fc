/** Checks a job's recorded outcomes against its inputs. */
import type { Outcome, Skein } from "skein";
import { resultOf, type Work } from "./ledger-tasks.ts";
import type { Load } from "./load.ts";

/**
 * Checks that each task has one recorded outcome with the right result (P1, P2). Returns a sentence per
 * problem.
 */
export async function wrongOutcomes(
  skein: Skein,
  id: string,
  inputs: readonly Work[],
): Promise<string[]> {
  const wrong: string[] = [];
  const job = await skein.client.job(id);
  const { state, tasks, counts } = job;
  if (state !== "succeeded" || tasks !== inputs.length || counts.succeeded !== inputs.length) {
    wrong.push(`${id} is ${state} with ${counts.succeeded} of ${tasks}, not ${inputs.length}`);
  }
  const seen = new Map<number, Outcome<string>>();
  for await (const outcome of skein.job<string>(id).outcomes()) {
    if (seen.has(outcome.task)) wrong.push(`${id}/${outcome.task} has more than one outcome`);
    seen.set(outcome.task, outcome);
  }
  for (const [task, input] of inputs.entries()) {
    const outcome = seen.get(task);
    if (outcome?.state === "succeeded" && outcome.value === resultOf(input)) continue;
    wrong.push(`${id}/${task} has the outcome ${JSON.stringify(outcome)}`);
  }
  return wrong;
}

/** The number of jobs to check concurrently. A load creates thousands. */
const atOnce = 8;

type Wrong = (skein: Skein, id: string, inputs: readonly Work[]) => Promise<string[]>;

/** Like `wrongOutcomes`, but for many jobs. */
export async function wrongInAny(
  skein: Skein,
  jobs: ReadonlyMap<string, readonly Work[]>,
  wrongIn: Wrong = wrongOutcomes,
): Promise<string[]> {
  const wrong: string[] = [];
  const left = jobs.entries();
  const ask = async () => {
    for (const [id, inputs] of left) wrong.push(...(await wrongIn(skein, id, inputs)));
  };
  await Promise.all(Array.from({ length: atOnce }, ask));
  return wrong;
}

/** Like `wrongInAny`, but also reports lost attempts (P3). Use it only if no worker died. */
export function wrongOrLost(skein: Skein, { jobs }: Load): Promise<string[]> {
  return wrongInAny(skein, jobs, async (_, id, inputs) => {
    const wrong = await wrongOutcomes(skein, id, inputs);
    const { attemptsLost } = await skein.client.job(id);
    if (attemptsLost > 0) wrong.push(`${id} lost ${attemptsLost} attempts, but no worker died`);
    return wrong;
  });
}

/** Returns how the leader found each lost worker. */
export async function lossCauses(skein: Skein): Promise<string[]> {
  const { items } = await skein.client.eventList({ filter: "kind:worker.lost" });
  return items.flatMap(({ loss }) => loss?.cause ?? []);
}
