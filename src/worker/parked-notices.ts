// Announces the attempts that park their jobs. A bad deploy parks every job in flight for the same cause, so only the
// first job of each cause is announced in full, and the others are counted.

import type { Clock } from "../lib/clock.ts";
import type { Log } from "../lib/log.ts";
import { shellWord } from "../text/shell/command-line.ts";
import { isTerm } from "../protocol/filter-fields.ts";
import { endReasons, type TaskError } from "../protocol/model.ts";
import { plural, shortId } from "../text/format.ts";
import type { Executor, SlotOutcome } from "./slots/executor.ts";

export type ParkedNotice =
  | {
      readonly kind: "job";
      readonly task: string;
      readonly job: string;
      readonly error: TaskError;
    }
  | { readonly kind: "more"; readonly task: string; readonly jobs: number };

export interface ParkedNoticesOptions {
  readonly clock: Pick<Clock, "after">;
  /** The version of the worker's app. A cause that survives a reload is announced again. */
  readonly version: () => string | undefined;
  readonly onNotice: (notice: ParkedNotice) => void;
}

const periodMs = 10_000;
/** Step names may differ from job to job, and messages quote them. */
const causesPerTaskMax = 3;

/** The parked jobs of one task and version. It is kept until a period passes in which no notice was suppressed. */
interface Flood {
  readonly causes: Set<string>;
  unannounced: number;
}

export function withParkedNotices(executor: Executor, options: ParkedNoticesOptions): Executor {
  const notices = new ParkedNotices(options);
  return {
    start: (job, id, handlers) =>
      executor.start(job, id, {
        ...handlers,
        onOutcomes(outcomes) {
          for (const one of outcomes) if (one.code === endReasons.parked.code) notices.add(one);
          handlers.onOutcomes(outcomes);
        },
      }),
  };
}

class ParkedNotices {
  readonly #o: ParkedNoticesOptions;
  readonly #floods = new Map<string, Flood>();

  constructor(options: ParkedNoticesOptions) {
    this.#o = options;
  }

  add({ given: { job }, value }: SlotOutcome): void {
    const { task, code } = job;
    const key = `${code.kind === "function" ? code.bundle : this.#o.version()} ${task}`;
    const flood = this.#floods.get(key) ?? { causes: new Set(), unannounced: 0 };
    if (flood.causes.size === 0) this.#beginPeriod(key, task, flood);
    const error = errorIn(value);
    const cause = withoutIds(error.message);
    if (flood.causes.has(cause) || flood.causes.size >= causesPerTaskMax) flood.unannounced++;
    else {
      flood.causes.add(cause);
      this.#o.onNotice({ kind: "job", task, job: job.id, error });
    }
  }

  #beginPeriod(key: string, task: string, flood: Flood): void {
    this.#floods.set(key, flood);
    this.#o.clock.after(periodMs, () => {
      const jobs = flood.unannounced;
      if (jobs === 0) return void this.#floods.delete(key);
      flood.unannounced = 0;
      this.#beginPeriod(key, task, flood);
      this.#o.onNotice({ kind: "more", task, jobs });
    });
  }
}

function errorIn(value: Uint8Array): TaskError {
  const json = Buffer.from(value).toString("utf8");
  try {
    const error: TaskError = JSON.parse(json);
    if (typeof error.message === "string") return error;
  } catch {
    // A task can write to the pipe of its slot.
  }
  return { name: "Error", message: json };
}

/** Removes the words that have a digit, so that the messages about one problem are equal. */
export function withoutIds(message: string): string {
  return message.replaceAll(/[\w-]+/g, (word) => (/\d/.test(word) ? "" : word));
}

/** The human-readable notice. It quotes the task's text unchanged. */
export function parkedText(notice: ParkedNotice): string {
  const { task } = notice;
  if (notice.kind === "more") {
    const filter = shellWord(`state:parked ${isTerm("task", task)}`);
    const jobs = plural(notice.jobs, "more job");
    return `Parked ${jobs} of the task ${task}. See \`skein job list --children --filter ${filter}\`.`;
  }
  const { job, error } = notice;
  const remedy = error.hint === undefined ? [] : [error.hint];
  const next = `The job keeps its steps. See \`skein why ${shortId(job)}\`.`;
  const lines = [`Parked job ${job} of the task ${task}: ${error.message}`, ...remedy, next];
  return lines.join("\n").replaceAll("\n", "\n  ");
}

export function logParked(log: Log, notice: ParkedNotice): void {
  const { task } = notice;
  if (notice.kind === "more") return log.error("more jobs parked", { task, jobs: notice.jobs });
  const { message, hint, fields } = notice.error;
  log.error("job parked", { task, job: notice.job, code: fields?.["code"], error: message, hint });
}
