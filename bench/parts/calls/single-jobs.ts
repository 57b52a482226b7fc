/** One job at a time, from its enqueue to its result: with large values, with a stream, and with many steps. */
import { hasChosenRow } from "../../lib/choice.ts";
import { figure, type Row } from "../../lib/rows.ts";
import { numbersTo } from "./client.ts";
import { besideBullmq, besideDbos, inQuietTurns, type Caller, type Sides } from "./sides.ts";

type Shape = readonly [what: string, run: (caller: Caller) => Promise<number>];

export async function singleJobs(quick: boolean): Promise<Row[]> {
  const scaled = (count: number) => (quick ? Math.ceil(count / 100) : count);
  const echoes = [100, 10_000, 100_000].map((bytes): Shape => [
    `an input and a result of ${figure(bytes / 1_000)} kB`,
    (one) => one.call("timeEchoes", bytes, scaled(bytes > 10_000 ? 10 : 50)),
  ]);
  const streams = [100, 10_000]
    .map(scaled)
    .map((values): Shape => [
      `a stream of ${figure(values)} values`,
      (one) => one.call("time", "stream", numbersTo(values > 100 ? 1 : 5).fill(values)),
    ]);
  const flows = [false, true].flatMap((isParallel) =>
    [10, 1_000]
      .map(scaled)
      .map((steps): Shape => [
        `${figure(steps)} ${isParallel ? "parallel" : "serial"} steps, on PostgreSQL`,
        (one) => one.call("timeFlows", { steps, isParallel }, steps > 10 ? 1 : 5),
      ]),
  );
  return [
    ...(await measure(besideBullmq, [...echoes, ...streams], quick ? 1 : 5)),
    ...(await measure(besideDbos, flows, quick ? 1 : 3)),
  ];
}

async function measure(
  start: (open: AsyncDisposableStack) => Promise<Sides>,
  shapes: readonly Shape[],
  rounds: number,
): Promise<Row[]> {
  const chosen = shapes.filter(([what]) => hasChosenRow(what));
  if (chosen.length === 0) return [];
  await using open = new AsyncDisposableStack();
  const sides = await start(open);
  for (const [, run] of chosen) await inQuietTurns(sides, 1, run);
  const rows: Row[] = [];
  for (const [what, run] of chosen)
    rows.push({ what, unit: "ms", samples: await inQuietTurns(sides, rounds, run) });
  return rows;
}
