// Groups the packed jobs into the items of a snapshot.

import { ByteWriter } from "../../protocol/varint.ts";
import { spillsBacklog } from "../masters/level-table.ts";
import type { Job, State } from "../state.ts";
import { pageOf } from "./job-table.ts";
import { Row } from "./rows.ts";

/** A reader holds one item at a time, and a page of long inputs would be 32 MiB. */
const itemBytes = 1024 * 1024;

/** Rows that stay in their snapshot's file. `keep` returns an address in the spill for a range of them. */
export interface KeptRows {
  readonly rows: Uint8Array;
  keep(start: number, length: number): number;
}

/** All jobs in order, with adjacent rows of one page in a list. It reads no body. */
export function* groupedJobs(state: State): Generator<Job | Row[]> {
  let [group, bytes]: [Row[], number] = [[], 0];
  for (const job of state.jobs.scan()) {
    const [first] = group;
    const fits = job instanceof Row && bytes < itemBytes;
    if (first && !(fits && pageOf(job.number) === pageOf(first.number))) {
      yield group;
      [group, bytes] = [[], 0];
    }
    if (job instanceof Row) {
      group.push(job);
      bytes += job.bodyBytes;
    } else yield job as Job; // no other class implements a packed job
  }
  if (group.length > 0) yield group;
}

const writer = new ByteWriter();

export function storedRows(state: State, rows: readonly Row[]): Uint8Array {
  writer.length = 0;
  for (const row of rows) row.storeTo(writer, spillsBacklog(state));
  return writer.done();
}
