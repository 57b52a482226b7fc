/** A workflow of any number of steps, which Skein and DBOS both run. */
import { numbersTo } from "./client.ts";

export interface Flow {
  readonly steps: number;
  readonly isParallel: boolean;
}

/** Returns the numbers of its steps. `step` is the system's way to run one durable step. */
export async function runFlow(
  { steps, isParallel }: Flow,
  step: (name: string, run: () => Promise<number>) => Promise<number>,
): Promise<number[]> {
  const run = (n: number) => step(`step-${n}`, async () => n);
  if (isParallel) return Promise.all(numbersTo(steps).map(run));
  const results: number[] = [];
  for (let n = 0; n < steps; n++) results.push(await run(n));
  return results;
}
