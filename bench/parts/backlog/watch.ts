/** Records the peaks of a master during one phase of a run. */
import { setTimeout as sleep } from "node:timers/promises";
import { figure } from "../../lib/rows.ts";
import type { CappedMaster } from "./capped-master.ts";

export interface Peaks {
  anonymousMib: number;
  residentMib: number;
  diskBytes: number;
  databaseBytes: number;
  /** The longest time that the prober waited for a response. */
  stallMs: number;
}

export interface Watched {
  readonly master: CappedMaster;
  readonly databaseBytes: () => Promise<number>;
  /** Makes a small durable change. A phase in which the master is down has none. */
  readonly probe?: () => Promise<unknown>;
}

export type Phase<Result> = Peaks & { readonly seconds: number; readonly result: Result };

const periodsMs = { memory: 20, probe: 200, disk: 1_000, report: 10_000 };

/** `work` may describe its progress, which is printed every few seconds. Throws if the master dies. */
export async function watch<Result>(
  title: string,
  { master, databaseBytes, probe }: Watched,
  work: (describe: (progress: string) => void) => Promise<Result>,
): Promise<Phase<Result>> {
  const peaks: Peaks = {
    anonymousMib: 0,
    residentMib: 0,
    diskBytes: 0,
    databaseBytes: 0,
    stallMs: 0,
  };
  const note = (field: keyof Peaks, value: number) =>
    (peaks[field] = Math.max(peaks[field], value));
  const began = performance.now();
  const seconds = () => (performance.now() - began) / 1_000;
  let progress = "";
  const report = () =>
    console.error(`${title}, ${seconds().toFixed(1)} s: ${progress}${textOf(peaks)}`);
  const over = new AbortController();
  const every = async (ms: number, poll: () => unknown) => {
    // The last look follows the end of the work, so even a short phase has one.
    while (!over.signal.aborted) {
      await sleep(ms, undefined, { signal: over.signal }).catch(() => undefined);
      await poll();
    }
  };
  const polls = Promise.all([
    every(periodsMs.memory, () => {
      note("anonymousMib", master.cap.anonymousMib());
      note("residentMib", master.residentPeakMib());
    }),
    every(periodsMs.disk, async () => {
      note("diskBytes", await master.diskBytes());
      note("databaseBytes", await databaseBytes());
    }),
    probe &&
      every(periodsMs.probe, async () => {
        const sent = performance.now();
        await probe();
        note("stallMs", performance.now() - sent);
      }),
  ]);
  const working = work((text) => (progress = `${text}; `))
    .then((result) => ({ result, seconds: seconds() }))
    .finally(() => over.abort());
  const reports = setInterval(report, periodsMs.report);
  try {
    const [done] = await Promise.race([Promise.all([working, polls]), master.death]);
    return { ...peaks, ...done };
  } finally {
    over.abort();
    clearInterval(reports);
    report();
  }
}

function textOf({ anonymousMib, residentMib, diskBytes, stallMs }: Peaks): string {
  const memory = `${figure(anonymousMib)} MiB anonymous, ${figure(residentMib)} MiB resident`;
  return `peaks of ${memory}, ${figure(diskBytes / 1e6)} MB on disk, a stall of ${figure(stallMs)} ms`;
}
