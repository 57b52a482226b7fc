// Lists a job's ended tasks in the order of their numbers, filtered by end reason and worker.

import { holds } from "../../../../protocol/filter.ts";
import { outcomeCount } from "../../../../protocol/outcome-block.ts";
import type { EndedInOrder, EndedInOrderQuery, EndedRun } from "../archive.ts";
import { drawn, endsOf, type EndRows, type ChartBuilder } from "./ends.ts";

/** This many matches may pile up beyond a page before they are sorted and cut. */
const spare = 1_024;

/** Counts all matches, but keeps only those that the page needs. */
export function inOrder({
  codes,
  workers,
  from,
  limit,
}: EndedInOrderQuery): ChartBuilder<EndedInOrder> {
  const fitsCode = new Set(codes);
  const fitsWorker = new Map<string, boolean>();
  const fits = (worker: string): boolean => {
    const known = fitsWorker.get(worker);
    if (known !== undefined) return known;
    const found = holds(workers, () => (worker === "" ? null : worker));
    fitsWorker.set(worker, found);
    return found;
  };
  const found: EndedRun[] = [];
  let last = Infinity;
  let total = 0;
  const cut = () => {
    found.sort((a, b) => a.task - b.task).splice(limit + 1);
    last = found[limit]?.task ?? Infinity;
  };
  return {
    wants: fits,
    take(worker, task, attempt, start, end, code, isOutcome) {
      if (!isOutcome || !fitsCode.has(code) || !fits(worker)) return;
      total++;
      if (task < from || task > last) return;
      const micros = start === 0 ? 0 : Math.round((end - start) * 1_000);
      found.push({ task, attempt, code, worker, micros });
      if (found.length > limit + spare) cut();
    },
    done() {
      cut();
      return { tasks: found.slice(0, limit), next: found[limit]?.task, total };
    },
  };
}

/** The most outcomes that are examined without a pause. */
const fewMax = 100_000;

/** Builds the page from these blocks. Returns undefined if they hold too many outcomes. */
export function fewInOrder(
  blocks: ReturnType<EndRows["blocks"]>,
  query: EndedInOrderQuery,
): EndedInOrder | undefined {
  let left = fewMax;
  function* few() {
    for (const row of blocks) {
      left -= outcomeCount(row.block);
      if (left < 0) return;
      yield row;
    }
  }
  const page = drawn(endsOf({ blocks: few, attempts: () => [] }), inOrder(query));
  return left < 0 ? undefined : page;
}
