// The schedules that a task declares under `runTask`. They are checked and listed, but never run.

import { isDeepStrictEqual } from "node:util";
import { checkCron } from "../master/controllers/schedules/calendar.ts";
import { SkeinError } from "../protocol/errors.ts";
import type { ScheduleView } from "../protocol/schedules/schedule-routes.ts";
import type { JobCall } from "./run-task-types.ts";

type Declared = Extract<JobCall, { call: "schedule" }>;

/** The body that a producer sends. */
type Settings = Declared["timing"] & {
  readonly task: string;
  readonly inputs: readonly unknown[];
  readonly enqueueOptions: Declared["options"];
  readonly sender?: string;
  readonly senderTenant?: string;
};

export class MemorySchedules {
  readonly #calls: JobCall[];
  /** Null marks a removed schedule. A schedule that is not in the map is assumed to exist, as jobs are. */
  readonly #known = new Map<string, Declared | null>();

  constructor(calls: JobCall[]) {
    this.#calls = calls;
  }

  respond(method: string, name: string, body: object): object {
    if (method === "PUT") return this.#set(name, body as Settings); // the producer has written it
    if (method === "DELETE") return this.#remove(name);
    const all = [...this.#known.keys()].toSorted().flatMap((one) => this.#known.get(one) ?? []);
    return { items: all.map(viewOf), total: all.length, nextCursor: null };
  }

  #set(name: string, { task, inputs: [input], enqueueOptions, ...rest }: Settings) {
    const { sender: _job, senderTenant: tenant, ...timing } = rest;
    const options = tenant === undefined ? enqueueOptions : { ...enqueueOptions, tenant };
    const { cron, timezone = "UTC" } = timing;
    if (cron !== undefined) checkCron({ kind: "cron", cron, timezone }, Date.now());
    const declared: Declared = { call: "schedule", name, timing, task, input, options };
    const changed = !isDeepStrictEqual(this.#known.get(name), declared);
    this.#known.set(name, declared);
    this.#calls.push(declared);
    return { ...viewOf(declared), changed };
  }

  #remove(name: string): object {
    if (this.#known.get(name) === null)
      throw new SkeinError("not_found", `There is no schedule ${name}.`);
    this.#known.set(name, null);
    this.#calls.push({ call: "unschedule", name });
    return {};
  }
}

function viewOf({
  name,
  task,
  timing,
  options: { queue = "default", labels = {} },
}: Declared): ScheduleView {
  const { cron = null, everyMs = null, missed = "last", overlap = "follow" } = timing;
  const timezone = cron === null ? null : (timing.timezone ?? "UTC");
  // oxfmt-ignore
  return {
    ...timing, name, task, kind: "function", queue, labels, cron, timezone, everyMs, missed, overlap,
    by: "test", paused: false, pausedReason: null, next: [], last: null, failures: 0, skipped: null,
    set: new Date().toISOString(),
  };
}
