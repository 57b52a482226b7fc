// How the reference archive keeps the inputs, outcomes and failed attempts of tasks.

import { splitLines } from "../../../protocol/lines.ts";
import { endReason } from "../../../protocol/model.ts";
import { storedBit, type OutcomeItem } from "../../../protocol/outcome-block.ts";
import type { Position } from "../../../protocol/outcome-stream.ts";
import {
  archiveLimits,
  type ArchiveEvent,
  type EndedInOrder,
  type EndedInOrderQuery,
  type EndedTask,
  type EndedTasks,
  type EndedTasksQuery,
  type ErrorGroups,
  type InputLines,
  type StreamQuery,
  type TaskSpan,
  type RecordedBlock,
  type AttemptRecord,
  type ResultsPage,
  type ResultsQuery,
  type TaskRecord,
} from "./archive.ts";
import {
  newestCursor,
  pageOfAttempts,
  type AttemptsQuery,
  type EndedAttempts,
} from "./ended-attempts.ts";
import { itemsOf, type Block } from "./memory-rows.fixture.ts";
import { codesChart, errorsOf } from "./charts/codes-and-errors.ts";
import { inOrder } from "./charts/ended-in-order.ts";
import { drawn, endsOf, type EndRows } from "./charts/ends.ts";
import { taskStreamChart } from "./charts/task-stream.ts";
import { ranTasksOf, type RanTask } from "./ran-tasks.ts";

export class MemoryOutcomes {
  readonly #lines = new Map<number, Map<number, Uint8Array>>();
  readonly #attempts: { seq: number; job: number; task: number; record: AttemptRecord }[] = [];
  #seq = 0;
  #blocks: Block[] = [];

  addInputs(event: Extract<ArchiveEvent, { kind: "inputs" }>): void {
    const lines = this.#lines.get(event.job) ?? new Map<number, Uint8Array>();
    this.#lines.set(event.job, lines);
    const offsets = splitLines(event.bytes, event.count);
    for (let i = 0; i < event.count; i++) {
      lines.set(event.first + i, event.bytes.subarray(offsets[i], offsets[i + 1]));
    }
  }

  addBlock(block: Block): void {
    this.#blocks.push(block);
  }

  addAttempt(job: number, task: number, record: AttemptRecord): void {
    this.#attempts.push({ seq: ++this.#seq, job, task, record });
  }

  drop(job: number): void {
    this.#lines.delete(job);
    this.#blocks = this.#blocks.filter((block) => block.job !== job);
    const kept = this.#attempts.filter((attempt) => attempt.job !== job);
    this.#attempts.splice(0, this.#attempts.length, ...kept);
  }

  blocksOf(job: number): Block[] {
    return this.#blocks.filter((block) => block.job === job);
  }

  #after(job: number, after: Position): Block[] {
    return this.blocksOf(job).filter(
      ({ index, n }) => index > after.index || (index === after.index && n > after.n),
    );
  }

  readonly blocks = async (
    job: number,
    after: Position,
    bytesMax: number,
  ): Promise<readonly RecordedBlock[]> => {
    const blocks: RecordedBlock[] = [];
    let bytes = 0;
    for (const { index, n, block } of this.#after(job, after)) {
      bytes += block.length;
      if (blocks.length > 0 && bytes > bytesMax) break;
      blocks.push({ index, n, block });
    }
    return blocks;
  };

  readonly results = async (job: number, query: ResultsQuery): Promise<ResultsPage> => {
    const byTask = new Map<number, OutcomeItem>();
    for (const { block } of this.blocksOf(job)) {
      for (const item of itemsOf(block)) if (!byTask.has(item.task)) byTask.set(item.task, item);
    }
    const until = query.from + Math.max(1, Math.min(query.count, archiveLimits.resultsMax));
    const items: OutcomeItem[] = [];
    const missing: TaskSpan[] = [];
    let bytes = 0;
    for (let task = query.from; task < until; task++) {
      const found = byTask.get(task);
      if (!found) {
        const last = missing.at(-1);
        if (last?.first !== undefined && last.first + last.count === task) missing.pop();
        const first = last && last.first + last.count === task ? last.first : task;
        missing.push({ first, count: task - first + 1 });
        continue;
      }
      const item = query.values === false ? { ...found, value: new Uint8Array(0) } : found;
      bytes += item.value.length;
      const full = bytes > (query.bytesMax ?? archiveLimits.resultsBytesDefault);
      if (items.length > 0 && full) return { items, missing, next: task };
      items.push(item);
    }
    return { items, missing, next: until };
  };

  readonly task = async (job: number, task: number): Promise<TaskRecord> => {
    const attempts = this.#attempts
      .filter((attempt) => attempt.job === job && attempt.task === task)
      .map(({ record }) => record);
    for (const { block, index, n, wall, worker } of this.blocksOf(job)) {
      const item = itemsOf(block).find((each) => each.task === task);
      if (item) return { outcome: { ...item, index, n, wall, worker }, attempts };
    }
    return { outcome: undefined, attempts };
  };

  readonly inputs = async (job: number, first: number, count: number): Promise<InputLines> => {
    const lines: Uint8Array[] = [];
    for (let task = first; task < first + count; task++) {
      const line = this.#lines.get(job)?.get(task);
      if (!line) break;
      lines.push(line);
    }
    return { first, count: lines.length, bytes: new Uint8Array(Buffer.concat(lines)) };
  };

  readonly endedTasks = async (job: number, query: EndedTasksQuery): Promise<EndedTasks> => {
    const tasks: EndedTask[] = [];
    for (const { block, index, n } of this.#after(job, query.after ?? { index: 0, n: 0 })) {
      for (const { task, attempt, code } of itemsOf(block)) {
        if (!query.states.includes(endReason(code & ~storedBit).state)) continue;
        tasks.push({ task, attempt, code });
      }
      if (tasks.length >= query.limit) return { tasks, next: { index, n } };
    }
    return { tasks, next: undefined };
  };

  readonly endedInOrder = async (job: number, query: EndedInOrderQuery): Promise<EndedInOrder> => {
    return drawn(endsOf(this.ends(job)), inOrder(query));
  };

  readonly taskOutcomes = async (job: number, tasks: readonly number[]) => {
    const records = await Promise.all(tasks.map((task) => this.task(job, task)));
    return new Map(
      records.flatMap(({ outcome }) => (outcome ? [[outcome.task, outcome] as const] : [])),
    );
  };

  readonly ranTasks = async (
    job: number,
    tasks: readonly number[],
  ): Promise<readonly RanTask[]> => {
    return ranTasksOf(this.blocksOf(job), tasks);
  };

  readonly stream = async (job: number, query: StreamQuery): Promise<Uint8Array> => {
    return drawn(endsOf(this.ends(job)), taskStreamChart(query));
  };

  readonly codes = async (job: number, count: number): Promise<Uint8Array> => {
    return drawn(endsOf(this.ends(job)), codesChart(count));
  };

  readonly errors = async (job: number, scanMax: number): Promise<ErrorGroups> => {
    return errorsOf(this.ends(job), scanMax);
  };

  ends(job: number): EndRows {
    const own = this.#attempts.filter((attempt) => attempt.job === job);
    return {
      blocks: () => this.blocksOf(job),
      attempts: () => own.map(({ task, record }) => ({ task, ...record })),
    };
  }

  readonly endedAttempts = async (query: AttemptsQuery): Promise<EndedAttempts> => {
    const { of, before = newestCursor } = query;
    const isOf = (one: { job: number; worker: string }) =>
      "job" in of ? one.job === of.job : one.worker === of.worker;
    const blocks = this.#blocks
      .filter(isOf)
      .filter(({ index, n }) => index < before.index || (index === before.index && n <= before.n))
      .toReversed();
    const rows = this.#attempts
      .map(({ seq, job, task, record }) => ({ seq, job, task, ...record }))
      .filter((row) => isOf(row) && row.seq < before.seq)
      .toReversed();
    const rowsOf = (job: number, at: number) => rows.filter((r) => r.job === job && r.task === at);
    return pageOfAttempts(query, { blocks: blocks.values(), rows: rows.values(), rowsOf });
  };
}
