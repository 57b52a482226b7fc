/** The rows of the published table. */
import { figure } from "../../lib/rows.ts";
import type { Run } from "./run.ts";
import type { Peaks } from "./watch.ts";

type Figure = readonly [what: string, unit: string, read: (run: Run) => number | undefined];

const figures: readonly Figure[] = [
  ["filling", "/s", (run) => run.jobs / run.acceptingSeconds],
  ["draining", "/s", (run) => run.jobs / run.drain.seconds],
  ["peak anonymous memory, filling", " MiB", (run) => peak("anonymousMib", [run.fill, run.reads])],
  [
    "peak anonymous memory, restarting",
    " MiB",
    (run) => peak("anonymousMib", [run.warm, run.cold]),
  ],
  ["peak anonymous memory, draining", " MiB", (run) => run.drain.anonymousMib],
  ["peak resident set", " MiB", (run) => peak("residentMib", phasesOf(run))],
  ["OOM kills", "", (run) => run.oomKills],
  ["peak size of the master's files", " MB", (run) => peak("diskBytes", phasesOf(run)) / 1e6],
  [
    "peak size of the database",
    " MB",
    (run) => run.cold && peak("databaseBytes", phasesOf(run)) / 1e6,
  ],
  ["restart, until the first response", " s", (run) => run.warm.result.responseSeconds],
  [
    "restart, until it leads and has counted the jobs",
    " s",
    (run) => run.warm.result.servingSeconds,
  ],
  [
    "with an empty folder, until the first response",
    " s",
    (run) => run.cold?.result.responseSeconds,
  ],
  [
    "with an empty folder, until it has counted them",
    " s",
    (run) => run.cold?.result.servingSeconds,
  ],
  ["longest stall, filling", " ms", (run) => peak("stallMs", [run.fill, run.reads])],
  ["longest stall, draining", " ms", (run) => run.drain.stallMs],
  ["the queue's counts", " ms", (run) => run.reads.result.countsMs],
  ["a page of its list", " ms", (run) => run.reads.result.listMs],
  ["`why` for its last job", " ms", (run) => run.reads.result.whyMs],
  ["a job in another queue, from enqueue to result", " ms", (run) => run.reads.result.loneJobMs],
];

/** Each row has its title, and a cell for each run. */
export function rowsOf(runs: readonly Run[]): string[][] {
  const rows = figures.map(([what, unit, read]) => {
    const cells = runs.map(read).map((value) => (value === undefined ? "–" : figure(value) + unit));
    return [what, ...cells];
  });
  return [
    ["jobs that each ran once", ...runs.map(({ jobs }) => jobs.toLocaleString("en-US"))],
    ...rows,
  ];
}

function phasesOf({ fill, reads, warm, cold, drain }: Run): (Peaks | undefined)[] {
  return [fill, reads, warm, cold, drain];
}

function peak(field: keyof Peaks, phases: readonly (Peaks | undefined)[]): number {
  return Math.max(...phases.map((phase) => phase?.[field] ?? 0));
}
