// Summarizes the records of a task for the search for claims, and caches what that search reads repeatedly. Without the
// cache, each child of a retried parent would read all of its parent's records, and each task of a map all outcomes.

import { outsideSteps, type StepRecord } from "../../protocol/model/steps.ts";
import type { Archive } from "../storage/archive/archive.ts";
import type { JobJson } from "../storage/archive/job-json.ts";
import type { ChildCall } from "./lineage.ts";
import { failedTasks } from "./load.ts";

export interface RecordPosition {
  readonly n: number;
  readonly wall: number;
}

export interface CalledChild extends ChildCall {
  /** The id of its first run. */
  readonly id: string;
}

export class TaskCalls {
  count = 0;
  /** The starts that have not been withdrawn. `refusedBy` is empty unless the claim was refused. */
  readonly starts = new Map<string, RecordPosition & { readonly refusedBy: string }>();
  readonly values = new Map<string, RecordPosition>();
  /** The steps and invokes that have a value or a final error. */
  readonly finished = new Set<string>();
  /** The submitted children whose failures the function has continued past, by `childName`. */
  readonly passed = new Set<string>();
  /** By id, and by `key`. An invoke has several children if one was replaced before it had started. */
  readonly children = new Map<string, CalledChild>();
  readonly childIds = new Map<string, string[]>();
  readonly #equalSubmits = new Map<string, number>();

  static of(records: readonly StepRecord[]): TaskCalls {
    const calls = new TaskCalls();
    for (const [i, record] of records.entries()) calls.add(record, { n: i + 1, wall: 0 });
    return calls;
  }

  add(record: StepRecord, { n, wall }: RecordPosition): void {
    if (n <= this.count) return;
    this.count = n;
    const { type, name, value } = record;
    if (type === "started") this.starts.set(name, { n, wall, refusedBy: value });
    if (type === "withdrawn") this.starts.delete(name);
    if (type === "value") this.values.set(name, { n, wall });
    if (type === "value" || type === "error") this.finished.add(name);
    if (type === "passed") this.passed.add(name);
    if (type === "invoked") this.#addChild(record);
  }

  /** The record that holds the step's claim. A success without a start is from before the step had `once`. */
  claimOn(step: string): RecordPosition | undefined {
    const start = this.starts.get(step);
    return start?.refusedBy ? undefined : (start ?? this.values.get(step));
  }

  /** Whether a task with these records does not run the step again. */
  hasStep(step: string): boolean {
    return this.finished.has(step) || this.starts.has(step);
  }

  /** Whether it does not create this child of an equal run again. */
  hasChild({ id, key, step }: CalledChild): boolean {
    return this.children.has(id) || this.childIds.has(key) || this.hasStep(step);
  }

  /** Equal submits are numbered, so the second one of a retry corresponds to the second one of its original. */
  #addChild({ name, value: id, call }: StepRecord): void {
    const submit = call?.submit;
    const step = submit ? (submit.step ?? outsideSteps) : name;
    if (this.children.get(id)?.step === step) return;
    // An old record does not name the step, and without it the numbers of different runs do not correspond.
    let key = submit ? `${submit.step ?? id}\n${submit.work}` : name;
    if (submit) {
      const ordinal = this.#equalSubmits.get(key) ?? 0;
      this.#equalSubmits.set(key, ordinal + 1);
      key += ` ${ordinal}`;
    }
    this.children.set(id, { id, key, step });
    this.childIds.set(key, [...(this.childIds.get(key) ?? []), id]);
  }
}

const entriesMax = 64;
/** Smaller results are cheap to read again, and would displace the large ones. */
const cachedFrom = 32;

const caches = new WeakMap<Archive, CachedReads>();

export class CachedReads {
  readonly archive: Archive;
  readonly #epoch: string;
  readonly #calls = new Map<string, TaskCalls>();
  readonly #failed = new Map<string, Promise<Uint32Array>>();

  /** The archive is only appended to, unless the term changes or a gap is repaired. */
  static of(archive: Archive, term: number): CachedReads {
    const epoch = JSON.stringify([term, archive.lacks]);
    let reads = caches.get(archive);
    if (!reads || reads.#epoch !== epoch) caches.set(archive, (reads = new this(archive, epoch)));
    return reads;
  }

  private constructor(archive: Archive, epoch: string) {
    this.archive = archive;
    this.#epoch = epoch;
  }

  /** Includes all records that the archive has now. */
  async calls({ id, number }: Pick<JobJson, "id" | "number">, task: number): Promise<TaskCalls> {
    const key = `${id}/${task}`;
    const calls = this.#calls.get(key) ?? new TaskCalls();
    for (const row of await this.archive.steps(number, task, calls.count)) calls.add(row, row);
    if (calls.count >= cachedFrom) remember(this.#calls, key, calls);
    return calls;
  }

  /** The job must have ended. */
  async failedTasks({ id, number, tasks }: JobJson): Promise<Uint32Array> {
    const failed = this.#failed.get(id) ?? failedTasks(this.archive, number);
    if (tasks >= cachedFrom) remember(this.#failed, id, failed);
    return failed.catch((error: unknown) => {
      this.#failed.delete(id);
      throw error;
    });
  }
}

/** Evicts the least recently used entry. */
function remember<Value>(cache: Map<string, Value>, key: string, value: Value): void {
  cache.delete(key);
  cache.set(key, value);
  const [oldest = key] = cache.keys();
  if (cache.size > entriesMax) cache.delete(oldest);
}
