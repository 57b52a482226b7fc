/**
 * `npm run bench -- failover [--kills N] [--engine sqlite|etcd|both] [--quick] [--seed N] [--no-peers]`
 *
 * Kills, pauses and replaces leaders, and kills workers, in real clusters under load. It then compares the
 * clients' results with what ran and what the cluster recorded. Timings are never asserted.
 *
 * The run fails if any task was lost, doubled or restarted.
 */
import { parseArgs } from "node:util";
import { benchStalled } from "../peers/bullmq-stalled.ts";
import { formatReport, makeReport } from "./report.ts";
import { runSeries, type Counts, type Series } from "./series.ts";
import type { Engine } from "./world.ts";

const killsOfWhole = 200;
const stalledRounds = 5;

const log = (line: string): void => console.error(line);

export async function runFailover(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      kills: { type: "string" },
      engine: { type: "string", default: "both" },
      seed: { type: "string", default: String(Date.now() % 1_000_000) },
      quick: { type: "boolean", default: false },
      "no-peers": { type: "boolean", default: false },
    },
  });
  const began = performance.now();
  const { quick } = values;
  const engines = enginesOf(values.engine);
  const kills = countOf("--kills", values.kills ?? (quick ? "6" : String(killsOfWhole)));
  const seed = countOf("--seed", values.seed);
  const withPeer = !quick && !values["no-peers"];
  const series: Series[] = [];
  for (const engine of engines) {
    const counts = countsOf(Math.ceil(kills / engines.length));
    log(`${engine}: ${JSON.stringify(counts)}`);
    series.push(await runSeries(engine, { seed, counts, log }));
  }
  if (withPeer) log("BullMQ: killing workers, which takes about a minute …");
  const peer = withPeer ? await benchStalled(stalledRounds, log) : null;
  const report = makeReport(series, peer, { seed, began });
  console.log(`\n${formatReport(report)}\n`);
  // Only violations fail the run. A missed time target is a result, not an error.
  const broken = series.filter(({ audit }) => audit.wrong.length > 0);
  for (const { engine, audit } of broken) console.error(engine, audit.wrong);
  if (broken.length > 0) process.exitCode = 1;
}

/** The rounds for one engine. 200 leader kills come with 20 pauses, 50 handovers and 20 worker kills. */
function countsOf(kills: number): Counts {
  const share = (one: number) => Math.ceil(kills * one);
  return { kills, stops: share(0.1), handOvers: share(0.25), workerKills: share(0.1) };
}

function enginesOf(text: string): Engine[] {
  if (text === "both") return ["sqlite", "etcd"];
  if (text === "sqlite" || text === "etcd") return [text];
  throw new Error(`--engine must be sqlite, etcd or both, not "${text}"`);
}

function countOf(name: string, text: string): number {
  const count = Number(text);
  if (Number.isSafeInteger(count) && count > 0) return count;
  throw new Error(`${name} must be an integer of at least 1, not "${text}"`);
}
