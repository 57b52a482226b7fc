// Reports the ends of attempts to the core, as a real worker's report does.

import { decide } from "../../../core/machine.ts";
import type { Worker } from "../../../core/state.ts";
import type { Turn } from "../../../core/turn.ts";
import { endReasons } from "../../../protocol/model.ts";
import { encodeOutcomes, type OutcomeItem } from "../../../protocol/outcome-block.ts";

export interface VirtualEnd extends Pick<OutcomeItem, "task" | "attempt" | "code" | "micros"> {
  readonly job: number;
}

const noValue = new Uint8Array(0);

export function report(turn: Turn, worker: Worker, ends: readonly VirtualEnd[]): void {
  const byJob = new Map<number, OutcomeItem[]>();
  const returned = [];
  for (const { job, task, attempt, code, micros } of ends) {
    if (code === endReasons.givenBack.code) {
      returned.push({ job, first: task, count: 1, attempt });
      continue;
    }
    const items = byJob.get(job) ?? [];
    items.push({ task, attempt, code, micros, logBytes: 0, value: noValue });
    byJob.set(job, items);
  }
  const blocks = [...byJob].map(([job, items]) => ({ job, bytes: encodeOutcomes(items) }));
  const from = { worker: worker.number, incarnation: worker.info.incarnation };
  decide(turn, { kind: "report", ...from, n: worker.reports + 1, blocks, returned });
}
