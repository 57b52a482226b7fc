/** Compares two things in turns, so that the machine's other load falls on both alike. */
import { figure, type Row } from "./rows.ts";
import { median } from "./statistics.ts";

type Rate = () => Promise<number>;

/** Returns the median of the pairs' ratios, first ÷ second. The order alternates. */
export async function ratioOfRates(
  rounds: number,
  first: Rate,
  second: Rate,
): Promise<Omit<Row, "what" | "goal">> {
  const pairs = await inPairs(rounds, first, second);
  const samples = pairs.map(([a, b]) => a / b);
  const side = (at: 0 | 1) => median(pairs.map((pair) => pair[at]));
  const note = `${figure(side(0))} and ${figure(side(1))} per second; ${rounds === 1 ? "one pair" : `${rounds} pairs`}`;
  return { value: median(samples), unit: "×", note, sides: [side(0), side(1)], samples };
}

/** Runs both in each round. The order alternates. */
export async function inPairs<Result>(
  rounds: number,
  first: () => Promise<Result>,
  second: () => Promise<Result>,
): Promise<[Result, Result][]> {
  const pairs: [Result, Result][] = [];
  for (let round = 0; round < rounds; round++) {
    const early = round % 2 === 1 ? await second() : undefined;
    pairs.push([await first(), early ?? (await second())]);
  }
  return pairs;
}
