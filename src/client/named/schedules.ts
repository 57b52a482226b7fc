// The calls that declare, remove and list the schedules of tasks by name.

import { parseDuration, type Duration } from "../../protocol/units/duration.ts";
import { invalid } from "../../protocol/errors.ts";
import type { Overlap } from "../../protocol/model.ts";
import type {
  ScheduleChangedView,
  ScheduleView,
} from "../../protocol/schedules/schedule-routes.ts";
import { producerPaths } from "../../protocol/producer-paths.ts";
import { segment, unlessMissing } from "./named-job.ts";
import { JsonText } from "../../text/exact-json.ts";
import { sentJson, withoutFiles } from "../../values/sent-value.ts";
import { timeText } from "./plain-json.ts";
import { callsOf, type Page } from "./requests.ts";
import type { CallRequest, SendNamed } from "./tries.ts";
import type { EnqueueOptions, NamedCallOptions } from "./types.ts";

/** When a schedule runs: by a cron expression, or at an interval. */
export type ScheduleTiming = (
  | {
      /** Minute, hour, day, month and day of the week, such as "30 2 * * MON-FRI". */
      readonly cron: string;
      /** A name such as "Europe/Berlin". The default is UTC. */
      readonly timezone?: string | undefined;
      readonly every?: undefined;
    }
  | {
      /** At least one second, measured from when the interval was set. */
      readonly every: Duration;
      readonly cron?: undefined;
      readonly timezone?: undefined;
    }
) & {
  /** No run is earlier than this, and an interval is measured from it. A string must include a time zone. */
  readonly start?: Date | string | undefined;
  /** No run is later than this. */
  readonly end?: Date | string | undefined;
  /** The schedule ends after this many runs. The count resets only when the timing or the start changes. */
  readonly runs?: number | undefined;
  /** After a period without a leader, "last" (the default) coalesces all missed runs into one. */
  readonly missed?: "last" | "none" | undefined;
  /** What happens to a run while the previous one is unfinished. With "follow" (the default), it waits. */
  readonly overlap?: Overlap | "allow" | undefined;
};

/** The options of each run of a producer's schedule. They override those of its task's definition. */
export type NamedScheduleOptions = Omit<
  EnqueueOptions,
  "id" | "reuseId" | "keepFirst" | "callKey" | "at" | "delay" | "after" | "overlap" | "traceparent"
>;

export function scheduleCalls(send: SendNamed) {
  const change = <T>(
    method: string,
    name: string,
    json?: object,
    options?: NamedCallOptions,
    withSender?: CallRequest["withSender"],
  ) => {
    const path = `${producerPaths.schedules}/${segment(name, "A schedule's name")}`;
    return callsOf(send, `schedule ${name}`).change<T>(method, path, json, options, withSender);
  };
  return {
    schedule: async (
      name: string,
      timing: ScheduleTiming,
      task: string,
      input: unknown = null,
      { callTimeout, signal, ...enqueueOptions }: NamedScheduleOptions = {},
    ) => {
      if (typeof timing !== "object" || timing === null) {
        throw invalid(
          "The timing must be an object.",
          'Pass { cron: "30 2 * * *" } or { every: "1h" }.',
        );
      }
      const inputs = new JsonText(`[${sentJson(input, `The input of ${task}`, withoutFiles)}]`);
      const { tenant } = enqueueOptions;
      if (tenant === null) delete enqueueOptions.tenant;
      const json = { ...timingFields(timing), task, inputs, enqueueOptions };
      return change<ScheduleChangedView>("PUT", name, json, { callTimeout, signal }, { tenant });
    },
    unschedule: async (name: string, options?: NamedCallOptions) =>
      (await change("DELETE", name, undefined, options).catch(unlessMissing)) !== undefined,
    schedules: async ({ ...options }: NamedCallOptions = {}) => {
      const { read } = callsOf(send, "the schedules");
      const all: ScheduleView[] = [];
      for (let cursor: string | null | undefined; cursor !== null;) {
        const page: Page<ScheduleView> = await read(producerPaths.schedules, { cursor }, options);
        all.push(...page.items);
        cursor = page.nextCursor;
      }
      return all;
    },
  };
}

/** The timing as the route takes it. */
export function timingFields({ every, start, end, ...rest }: ScheduleTiming) {
  const everyMs = every === undefined ? every : parseDuration(every, "every");
  return { everyMs, start: timeText(start, "start"), end: timeText(end, "end"), ...rest };
}
