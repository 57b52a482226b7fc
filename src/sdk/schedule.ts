// `skein.schedule`: stores a submit that the cluster repeats at set times.

import type { Client, JobSpecInput, ScheduleChangedView } from "../client/index.ts";
import { timeText } from "../client/named/plain-json.ts";
import { SkeinError } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import type { Overlap } from "../protocol/model.ts";
import { checkNames, checkObject, ms, type PolicySpec } from "../protocol/policy/policy-spec.ts";
import type { SubmitOptions } from "./spec.ts";
import type { InputPart } from "./submit/inputs.ts";
import type { Payloads, Uploads } from "./submit/uploads.ts";
import { warnOfUntrackedPaths } from "./submit/untracked-paths.ts";
import type { Cores, Duration } from "../protocol/policy/units.ts";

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

/** The options of each run. Aborting `signal` cancels only the request. */
export type ScheduleOptions<Cpu = number> = Omit<
  SubmitOptions<Cpu>,
  (typeof notRepeated)[number] | "overlap"
> & {
  /** Each run is a gang of this many tasks, which all get the same input. */
  readonly gangSize?: number | undefined;
};

/** These are about one submit. */
const notRepeated = ["key", "after"] as const;

interface Submit {
  /** A task by name has no code, and only the options that were given. */
  readonly spec: JobSpecInput | (PolicySpec & { readonly task: string });
  readonly options: SubmitOptions<Cores>;
  readonly bundle: Payloads;
  readonly part: InputPart;
  readonly gangSize: number | undefined;
}

export async function setSchedule(
  { client, uploads }: { readonly client: Client; readonly uploads: Uploads },
  name: string,
  timing: ScheduleTiming,
  { spec: whole, options, bundle, part, gangSize }: Submit,
): Promise<ScheduleChangedView> {
  checkObject("The timing", timing, '{ cron: "30 2 * * *" } or { every: "1h" }');
  checkNames("", timing, [
    "cron",
    "timezone",
    "every",
    "missed",
    "overlap",
    "start",
    "end",
    "runs",
  ]);
  const wrong = notRepeated.find((option) => options[option] !== undefined);
  if (wrong !== undefined) {
    throw new SkeinError("invalid", `A schedule does not accept the option ${wrong}.`, {
      hint: "Remove it. To run jobs in order, schedule a task that submits them.",
    });
  }
  if (
    gangSize !== undefined &&
    !(Number.isInteger(gangSize) && gangSize >= 2 && gangSize <= limits.gangMax)
  ) {
    throw new SkeinError(
      "invalid",
      `A gang must have 2 to ${limits.gangMax} tasks, not ${gangSize}.`,
      {
        hint: "Change or remove gangSize.",
      },
    );
  }
  if ("code" in whole) warnOfUntrackedPaths(whole, part);
  const { signal } = options;
  const { cron, timezone, every, missed } = timing;
  const { overlap: ofJob, ...spec } = whole;
  const { task, ...given } = spec;
  const overlap = timing.overlap ?? ofJob;
  const lines = Buffer.from(part.body)
    .toString()
    .repeat(gangSize ?? 1);
  const body = {
    cron,
    timezone,
    everyMs: ms(every, "every"),
    start: timeText(timing.start, "start"),
    end: timeText(timing.end, "end"),
    runs: timing.runs,
    missed,
    overlap,
    lines,
    ...("code" in spec ? { spec } : { task, options: given }),
  };
  const payloads = new Map([...bundle, ...part.payloads]);
  const send = () => client.setSchedule(name, body, { signal });
  return uploads.sendWith(payloads, signal, send, bundle);
}
