// `skein.schedule`: stores a submit that the cluster repeats at set times.

import type { Client, JobSpecInput, ScheduleChangedView } from "../client/index.ts";
import { senderFields } from "../client/named/calls-in-task.ts";
import { timingFields, type ScheduleTiming } from "../client/named/schedules.ts";
import { SkeinError } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import type { GivenSpec } from "../options/policy-spec.ts";
import type { SubmitOptions } from "./spec.ts";
import type { InputPart } from "./submit/inputs.ts";
import type { Payloads, Uploads } from "./submit/uploads.ts";

/** The options of each run. Aborting `signal` cancels only the request. */
export type ScheduleOptions = Omit<SubmitOptions, "key" | "after" | "overlap"> & {
  /** Each run is a gang of this many tasks, which all get the same input. */
  readonly gangSize?: number | undefined;
};

interface Submit {
  /** A task by name has no code, and only the options that were given. */
  readonly spec: JobSpecInput | (GivenSpec & { readonly task: string });
  readonly options: SubmitOptions;
  readonly bundle: Payloads;
  readonly part: InputPart;
  readonly gangSize: number | undefined;
}

export async function setSchedule(
  { client, uploads }: { readonly client: Client; readonly uploads: Uploads },
  name: string,
  timing: ScheduleTiming,
  { spec, options, bundle, part, gangSize }: Submit,
): Promise<ScheduleChangedView> {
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
  const { signal } = options;
  const { task, ...given } = spec;
  const lines = Buffer.from(part.body)
    .toString()
    .repeat(gangSize ?? 1);
  const body = {
    ...timingFields(timing),
    ...senderFields(options),
    lines,
    ...("code" in spec ? { spec } : { task, options: given }),
  };
  const payloads = new Map([...bundle, ...part.payloads]);
  const send = () => client.setSchedule(name, body, { signal });
  return uploads.sendWith(payloads, signal, send, bundle);
}
