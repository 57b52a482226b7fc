/** What very many waiting jobs cost a master. They are real jobs, so filling a cluster takes most of the time. */
import { figure, type Row } from "../../lib/rows.ts";
import { Pile, type Contents } from "./pile.ts";

const plans = { full: { rounds: 3, scale: 1 }, quick: { rounds: 1, scale: 0.002 } };

/** A restarted master needs less memory than the one that accepted the jobs, so each is measured. */
export async function waitingJobs(quick: boolean): Promise<Row[]> {
  const { rounds, scale } = plans[quick ? "quick" : "full"];
  const measure = async (kind: Contents["kind"], jobs: number) => {
    await using open = new AsyncDisposableStack();
    const pile = await Pile.fill(open, { kind, jobs });
    const memory = await pile.memory();
    const snapshots = await pile.snapshots(rounds);
    const starts: number[] = [];
    while (starts.length < rounds) starts.push(await pile.restart());
    return { title: `${figure(jobs)} ${kind}`, ...memory, ...snapshots, starts };
  };
  const delayed = await measure("delayed", 1e6 * scale);
  const suspended = await measure("suspended", 1e5 * scale);
  const row = (what: string, unit: string, read: (costs: typeof delayed) => number[]): Row => {
    const samples = { [delayed.title]: read(delayed), [suspended.title]: read(suspended) };
    return { what, unit, samples };
  };
  return [
    row("peak memory during the enqueues", "MiB", (costs) => [costs.fillMib]),
    row("then, after a forced collection", "MiB", (costs) => [costs.keptMib]),
    row("peak memory in a restarted master's snapshots", "MiB", (costs) => [
      Math.max(...costs.peaks),
    ]),
    row("then, after a forced collection", "MiB", (costs) => [costs.restartedMib]),
    row("first restart, replaying the journal", "s", (costs) => [costs.replaySeconds]),
    row("restart after a snapshot", "s", (costs) => costs.starts),
  ];
}
