/** Runs systems in turns, so that the machine's drift affects all of them alike. */
import { chosenRounds } from "./choice.ts";

/** Returns the results of each system, by its name. */
export async function inTurns<Result>(
  rounds: number,
  systems: Readonly<Record<string, () => Promise<Result>>>,
): Promise<Record<string, Result[]>> {
  const all = Object.entries(systems).map(([name, run]) => ({
    name,
    run,
    results: new Array<Result>(),
  }));
  for (let round = 0; round < chosenRounds(rounds); round++) {
    for (const { run, results } of orderOf(all, round)) results.push(await run());
  }
  return Object.fromEntries(all.map(({ name, results }) => [name, results]));
}

/** Each round begins with another system. */
export function orderOf<System>(systems: readonly System[], round: number): System[] {
  const first = round % systems.length;
  return [...systems.slice(first), ...systems.slice(0, first)];
}
