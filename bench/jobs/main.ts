/**
 * `npm run bench -- jobs [--quick] [--only stream,answer]`
 *
 * One job for each call, as a web application sends them, beside BullMQ. Both sync every commit to disk. It
 * needs redis-server. `--quick` only shows that it all runs.
 */
import { Closer } from "../../src/lib/closer.ts";
import { ratioOfRates } from "../pairs.ts";
import type { Row } from "../rows.ts";
import { runSuite } from "../suite.ts";
import { callers, openBullmq, openSkein, type Shape } from "./sides.ts";

const titles: Readonly<Record<Shape, string>> = {
  stream: `${callers} callers submit one job each and go on, until all have run`,
  answer: `${callers} callers wait for each result`,
};

export function runJobs(args: readonly string[]): Promise<void> {
  return runSuite("jobs", args, (quick) => {
    const [rounds, count] = quick ? [1, 100] : [5, 3_000];
    return {
      stream: () => compare("stream", rounds, count),
      answer: () => compare("answer", rounds, count),
    };
  });
}

async function compare(shape: Shape, rounds: number, count: number): Promise<Row> {
  await using open = new Closer();
  const skein = await openSkein(open);
  const bullmq = await openBullmq(open, (rounds + 1) * count);
  const rateOf = (side: typeof skein) => async () => {
    const began = performance.now();
    await side[shape](count);
    return (count * 1_000) / (performance.now() - began);
  };
  for (const warmUp of [skein, bullmq]) await warmUp[shape](count);
  const ratio = await ratioOfRates(rounds, rateOf(skein), rateOf(bullmq));
  return { what: `${titles[shape]} ÷ BullMQ`, ...ratio };
}
