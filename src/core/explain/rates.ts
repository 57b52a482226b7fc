// Says how the rates of a job's queue and key hold its ready tasks back.

import type { Rate } from "../../protocol/model.ts";
import { lasting, plural } from "../../text/format.ts";
import { present } from "../invariants.ts";
import { nextStartAt } from "../rates/pace.ts";
import { keyPaceOf } from "../rates/rates.ts";
import type { Job, ScannedJob, State } from "../state.ts";
import type { Pace } from "../rates/pace-state.ts";
import { type Forecast } from "./forecast.ts";
import type { TasksAhead } from "./tasks-ahead.ts";

interface Limit {
  /** Such as `Queue "api" starts 100 tasks a minute`. */
  readonly text: string;
  readonly pace: Pace;
  /** Whether the starts of another job in the same queue count, too. */
  readonly counts: (other: ScannedJob) => boolean;
}

/** One sentence for each rate that allows no start at `time`. */
export function rateSentences(state: State, job: Job, time: number): string[] {
  return limitsOf(state, job).flatMap(({ text, pace }) => {
    const ms = nextStartAt(pace) - time;
    return ms > 0 ? [`${text}; the next one may start in ${shortly(ms)}.`] : [];
  });
}

/** The forecast by the slowest rate, unless the one by run times is later. */
export function rateForecast(
  state: State,
  job: Job,
  { ahead, time, bySlots }: { ahead: TasksAhead; time: number; bySlots: Forecast },
): Forecast {
  let latest = bySlots;
  for (const { text, pace, counts } of limitsOf(state, job)) {
    const before = ahead.before.reduce((sum, one) => sum + (counts(one.job) ? one.tasks : 0), 0);
    const { count, perMs } = pace.rate;
    const ms = Math.max(0, nextStartAt(pace) - time) + Math.ceil((before * perMs) / count);
    if (ms <= (latest.ms ?? 0)) continue;
    const first = before === 0 ? "it is next" : `${plural(before, "task")} must start before it`;
    latest = {
      ms,
      text: `It will start in ${shortly(ms)} at the earliest. ${text}, and ${first}.`,
    };
  }
  return latest;
}

function limitsOf(state: State, job: Job): Limit[] {
  const limits: Limit[] = [];
  const add = (who: string, pace: Pace | null | undefined, counts: Limit["counts"]) => {
    if (pace) limits.push({ text: `${who} is limited to ${rateText(pace.rate)}`, pace, counts });
  };
  const { queue, concurrency } = job.spec;
  add(`Queue "${queue}"`, present(state.queues.get(queue), "queue").pace, () => true);
  const sharesKey = ({ spec }: ScannedJob) => spec.concurrency?.key === concurrency?.key;
  if (concurrency) add(`Key ${JSON.stringify(concurrency.key)}`, keyPaceOf(state, job), sharesKey);
  return limits;
}

const periods = [
  [86_400_000, "per day", "day"],
  [3_600_000, "per hour", "hour"],
  [60_000, "per minute", "minute"],
  [1_000, "per second", "second"],
  [1, "per millisecond", "millisecond"],
] as const;

/** "100 tasks a minute", "1 task in 90 seconds". */
export function rateText({ count, perMs }: Rate): string {
  const fitting = periods.find(([length]) => perMs % length === 0);
  const [ms, one, unit] = present(fitting, "unit of a rate");
  return `${plural(count, "task")} ${perMs === ms ? one : `per ${plural(perMs / ms, unit)}`}`;
}

/** The wait for a rate is often below a second, so short waits get a decimal. */
function shortly(ms: number): string {
  return ms < 10_000 ? `${Math.ceil(ms / 100) / 10} s` : lasting(ms);
}
