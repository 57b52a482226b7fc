/** What very many waiting jobs cost a master. They are real jobs, so filling a cluster takes most of the time. */
import { Closer } from "../../../src/lib/closer.ts";
import { figure, type Row } from "../../lib/rows.ts";
import { restMs } from "../../lib/usage.ts";
import { Pile, type Contents } from "./pile.ts";

const plans = { full: { rounds: 3, scale: 1 }, quick: { rounds: 1, scale: 0.002 } };

/** A restarted master needs less memory than the one that accepted the jobs, so each peak follows its own baseline. */
export async function waitingJobs(quick: boolean): Promise<Row[]> {
  const { rounds, scale } = plans[quick ? "quick" : "full"];
  const measure = async (kind: Contents["kind"], jobs: number) => {
    await using open = new Closer();
    const pile = await Pile.fill(open, { kind, jobs });
    const memory = await pile.memory(restMs * scale);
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
    row("memory at rest after the enqueues", "MiB", (costs) => [costs.restMib]),
    row("peak until then", "MiB", (costs) => [costs.fillMib]),
    row("memory at rest after a restart", "MiB", (costs) => [costs.idleMib]),
    row("peak during its snapshots", "MiB", (costs) => [Math.max(...costs.peaks)]),
    row("first restart, replaying the journal", "s", (costs) => [costs.replaySeconds]),
    row("restart after a snapshot", "s", (costs) => costs.starts),
  ];
}
