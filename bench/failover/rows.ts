/** The rows of a killed leader in the table of goals. */
import { figure, type Row } from "../rows.ts";
import { afterKill, runSeries, targetsMs } from "./series.ts";
import type { Engine } from "./world.ts";

const engineNames = { sqlite: "SQLite", etcd: "etcd" };

/** Kills this many leaders. Throws if a task was lost, doubled or restarted. */
export async function failoverRows(engine: Engine, kills: number): Promise<Row[]> {
  const counts = { kills, stops: 0, handOvers: 0, workerKills: 0 };
  const name = engineNames[engine];
  const { audit, rows } = await runSeries(engine, { seed: 1, counts, log: console.error });
  if (audit.wrong.length > 0)
    throw new Error(`The audit on ${name} failed: ${audit.wrong.join("; ")}`);
  return rows
    .filter(({ what }) => what === afterKill.start || what === afterKill.gap)
    .map(({ what, figures, all }) => ({
      what: `${what}, p99, ${name}`,
      value: figures.p99,
      unit: "ms",
      goal: { atMost: targetsMs.killed },
      note: `median ${figure(figures.p50)} ms, ${figures.n} kills`,
      samples: all,
    }));
}
