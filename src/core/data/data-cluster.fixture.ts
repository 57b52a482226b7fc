// Adds blobs to the test cluster. The test says where copies are, and requests arrive as admission leaves them.

import { endReasons, type JobSpec } from "../../protocol/model.ts";
import { encodeOutcomes, encodeStored, storedBit } from "../../protocol/outcome-block.ts";
import { Cluster } from "../cluster.fixture.ts";
import { attemptOf, workerOf } from "../columns.ts";
import type { KeepRequest } from "./names.ts";
import type { ReportRequest } from "../jobs/report.ts";
import type { Job } from "../state.ts";

export const hashOf = (n: number): string => n.toString(16).padStart(64, "0");
export const blobBytes = 1_000_000;
const encode = (text: string) => new TextEncoder().encode(text);
export const filesJson = (files: readonly number[]): string =>
  JSON.stringify(files.map((n) => ({ $skein: "File", hash: hashOf(n), size: blobBytes })));

/** Blobs are numbers here. */
interface Ending {
  /** The stored result. */
  readonly makes?: number;
  /** The files inside the result. */
  readonly files?: readonly number[];
  readonly gone?: readonly number[];
  /** The input that the worker could not get. */
  readonly lacks?: number;
  readonly micros?: number;
}

export function dataCluster(workers = 1, cpu = 1) {
  const cluster = new Cluster();
  const holders = new Map<string, readonly number[]>();
  const awaySince = new Map<string, number>();
  cluster.blobs = {
    holders: (hash) => holders.get(hash) ?? [],
    size: () => blobBytes,
    awayMs: (hash) => cluster.time - (awaySince.get(hash) ?? cluster.time),
  };
  for (let n = 1; n <= workers; n++) cluster.worker(`w${n}`, { cpu: cpu * 1_000 });
  const hold = (blob: number, ...on: number[]) => void holders.set(hashOf(blob), on);
  return Object.assign(cluster, {
    hold,
    takeAway: (blob: number) => void awaySince.set(hashOf(blob), cluster.time),
    useOf: (blob: number) => cluster.state.payloads.get(hashOf(blob)),
    /** Submits a task for each list of files. */
    read(inputs: readonly (readonly number[])[], spec: Partial<JobSpec> = {}): Job {
      const job = cluster.submit({ spec, open: true });
      const bytes = encode(inputs.map((files) => `${filesJson(files)}\n`).join(""));
      const payloads = inputs.flat().map(hashOf);
      const input = { bytes, count: inputs.length, sum: 1, payloads };
      cluster.ask({ kind: "part", job: job.number, part: 0, input, blobs: payloads });
      cluster.ask({ kind: "close", job: job.number, parts: 1 });
      return job;
    },
    end(job: Job, task: number, ending: Ending = {}): void {
      const worker = workerOf(job.tasks, task);
      if (ending.makes !== undefined) hold(ending.makes, worker);
      send(cluster, worker, reportOf(job, task, ending));
    },
    giveBack(job: Job, first: number): void {
      const range = { job: job.number, first, count: 1, attempt: attemptOf(job.tasks, first) };
      send(cluster, workerOf(job.tasks, first), { returned: [range] });
    },
    keep(name: string, files: readonly number[] = [], more: Partial<KeepRequest> = {}) {
      const payloads = files.map(hashOf);
      const what = { name, value: filesJson(files), payloads, blobs: payloads, forMs: 0 };
      const who = { namespace: "default", by: "ana", anyOwner: false, key: null };
      return cluster.ask({ kind: "keep", ...what, ...who, ...more });
    },
  });
}

export function send(cluster: Cluster, worker: number, what: Partial<ReportRequest>): void {
  const { info, reports } = cluster.workerOf(worker);
  const from = { worker, incarnation: info.incarnation, n: reports + 1 };
  cluster.ask({ kind: "report", ...from, blocks: [], returned: [], ...what });
}

function reportOf(job: Job, task: number, ending: Ending): Partial<ReportRequest> {
  const { makes, files = [], gone = [], micros = 1_000_000 } = ending;
  const item = { task, attempt: attemptOf(job.tasks, task), micros, logBytes: 0, ...endOf(ending) };
  return {
    blocks: [{ job: job.number, bytes: encodeOutcomes([item]), payloads: files.map(hashOf) }],
    blobs: (makes === undefined ? files : [makes, ...files]).map(hashOf),
    gone: gone.map(hashOf),
  };
}

function endOf({ makes, lacks, files = [] }: Ending): { code: number; value: Uint8Array } {
  if (lacks !== undefined) {
    const error = { name: "no_input", message: "Nobody has reads.fq.", hash: hashOf(lacks) };
    return { code: endReasons.noInput.code, value: encode(JSON.stringify(error)) };
  }
  if (makes === undefined) return { code: 0, value: encode(filesJson(files)) };
  const value = encodeStored({ hash: hashOf(makes), size: blobBytes, encoding: "json" });
  return { code: storedBit, value };
}
