/**
 * `npm run bench -- past [--quick] [--only answers,beside,failover,spans]`
 *
 * Measures how soon questions about the past are answered, and what they cost a cluster that works meanwhile.
 * `--quick` only shows that it all runs.
 */
import { runSuite } from "../suite.ts";
import { momentAnswers, spanAnswers } from "./answers.ts";
import { besideReading, failoverBesideReading } from "./beside.ts";

export function runPast(args: readonly string[]): Promise<void> {
  return runSuite("past", args, (quick) => ({
    answers: () => momentAnswers(quick ? 1 : 20, quick ? 200 : 20_000),
    beside: () => besideReading(quick ? 1 : 20, quick ? 0.02 : 1),
    failover: () => failoverBesideReading(quick ? 1 : 10),
    spans: () => spanAnswers(quick ? 1 : 3, quick ? 1_000 : 100_000),
  }));
}
