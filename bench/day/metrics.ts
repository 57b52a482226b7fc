/** The figures of an ordinary day, as ratios to BullMQ. */
import { ratioOf } from "../jobs/compare.ts";
import { lastRelease } from "../machine.ts";
import { figure, medianOf, type Row } from "../rows.ts";
import { median } from "../statistics.ts";
import type { Engine } from "./entries.ts";

const metrics = {
  serverCpu: { what: "server CPU per job", unit: "ms" },
  callerCpu: { what: "caller's CPU per job", unit: "ms" },
  enqueueP50: { what: "enqueue, p50", unit: "ms" },
  enqueueP99: { what: "enqueue, p99", unit: "ms" },
  start: { what: "enqueue until the job starts, p50", unit: "ms" },
  slowStart: {
    what: "enqueue until the job starts, p50, with 1 ms added to each fsync",
    unit: "ms",
  },
  written: { what: "written to disk per job", unit: "kB" },
  rest: { what: "CPU, as a share of one core", unit: "%" },
  memory: { what: "memory", unit: "MiB" },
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
  const { what, unit } = metrics[name];
  const title = `${rate ? `${rate} jobs/s` : "at rest"}, ${what}`;
  const measured = { what: title, unit, samples: Object.fromEntries(samples) };
  const figures = samples.map(([system, all]) => `${system} ${figure(median(all))} ${unit}`);
  const summary = `${figures.join(", ")}; ${method}`;
  const peer = samples.find(([system]) => system === "BullMQ")?.[1];
  const skeins = samples.filter(([system]) => [...workers, lastRelease].includes(system));
  return skeins.map(([system, own], at): Row => {
    const middle = medianOf(peer ? ratioOf(own, peer).samples : own);
    return {
      what: `${engineNames[engine]}, ${title}: ${system}${peer ? " ÷ BullMQ" : ""}`,
      unit: peer ? "×" : unit,
      ...middle,
      ...(at === 0 && { note: `${middle.note}; ${summary}`, measured }),
    };
  });
}
