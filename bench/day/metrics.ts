/** The figures of an ordinary day, and the ratios to BullMQ that Skein must and should stay within. */
import { ratioOf } from "../jobs/compare.ts";
import { lastRelease } from "../machine.ts";
import { figure, medianOf, type Row } from "../rows.ts";
import { median } from "../statistics.ts";
import type { Engine } from "./entries.ts";

const metric = (what: string, unit: string, atMost: number, target: number) => ({
  what,
  unit,
  goal: { atMost, target },
});

const metrics = {
  serverCpu: metric("server CPU per job", "ms", 1.4, 0.9),
  callerCpu: metric("caller's CPU per job", "ms", 1, 0.7),
  enqueueP50: metric("enqueue, p50", "ms", 2.2, 1.2),
  enqueueP99: metric("enqueue, p99", "ms", 4, 1.5),
  start: metric("enqueue until the job starts, p50", "ms", 1.4, 0.9),
  slowStart: metric(
    "enqueue until the job starts, p50, with 1 ms added to each fsync",
    "ms",
    0.95,
    0.6,
  ),
  written: metric("written to disk per job", "kB", 1, 0.6),
  rest: metric("CPU, as a share of one core", "%", 4, 1),
  memory: metric("memory", "MiB", 2.6, 1.5),
};

export const loadMetrics = [
  "serverCpu",
  "callerCpu",
  "enqueueP50",
  "enqueueP99",
  "start",
  "written",
] as const;

const engineNames = { sqlite: "SQLite", postgres: "PostgreSQL" };
const workers = ["--app", "hosted"];
/** The goals are for SQLite at these rates. The ratios differ at other rates. */
const goalRates = new Set([0, 100]);

/**
 * Returns a row for each kind of worker and for the last release. The first row also has the figures of all
 * systems. `samples` has each system's rounds with its name, and a rate of 0 is rest.
 */
export function rowsOf(
  name: keyof typeof metrics,
  { engine, rate }: { readonly engine: Engine; readonly rate: number },
  samples: readonly (readonly [system: string, rounds: readonly number[]])[],
  method: string,
): Row[] {
  const { what, unit, goal } = metrics[name];
  const title = `${engineNames[engine]}, ${rate ? `${rate} jobs/s` : "at rest"}, ${what}`;
  const figures = samples.map(
    ([system, all]) => [system, `${figure(median(all))} ${unit}`] as const,
  );
  const summary = `${figures.map((pair) => pair.join(" ")).join(", ")}; ${method}`;
  const peer = samples.find(([system]) => system === "BullMQ")?.[1];
  const skeins = samples.filter(([system]) => [...workers, lastRelease].includes(system));
  return skeins.map(([system, own], at): Row => {
    const measured = medianOf(peer ? ratioOf(own, peer).samples : own);
    const hasGoal = peer && engine === "sqlite" && goalRates.has(rate) && workers.includes(system);
    return {
      what: `${title}: ${system}${peer ? " ÷ BullMQ" : ""}`,
      unit: peer ? "×" : unit,
      ...measured,
      ...(hasGoal && { goal }),
      ...(at === 0 && { note: `${measured.note}; ${summary}`, cells: Object.fromEntries(figures) }),
    };
  });
}
