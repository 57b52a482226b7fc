/** The rows of a killed leader in the table of goals. */
import { figure, type Row } from "../rows.ts";
import { afterKill, runSeries, targetsMs } from "./series.ts";

const engines = [
  ["sqlite", "SQLite"],
  ["etcd", "etcd"],
] as const;

/** Kills this many leaders on each engine. Throws if a task was lost, doubled or restarted. */
export async function failoverRows(kills: number): Promise<Row[]> {
  const counts = { kills, stops: 0, handOvers: 0, workerKills: 0 };
  const rows: Row[] = [];
  for (const [engine, name] of engines) {
    const series = await runSeries(engine, { seed: 1, counts, log: console.error });
    const { wrong } = series.audit;
    if (wrong.length > 0) throw new Error(`The audit on ${name} failed: ${wrong.join("; ")}`);
    for (const { what, figures, all } of series.rows) {
      if (what !== afterKill.start && what !== afterKill.gap) continue;
      rows.push({
        what: `${what}, p99, ${name}`,
        value: figures.p99,
        unit: "ms",
        goal: { atMost: targetsMs.killed },
        note: `median ${figure(figures.p50)} ms, ${figures.n} kills`,
        samples: all,
      });
    }
  }
  return rows;
}
