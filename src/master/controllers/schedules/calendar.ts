// Reads cron expressions in time zones (C2), and says what is wrong with one (C5). Croner does the arithmetic. It
// is loaded at the first cron expression, so a cluster without one does not pay for it.

import { createRequire } from "node:module";
import type * as Croner from "croner";
import type { Calendar, CronTiming } from "../../../core/schedules/calendar.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { ambiguityOf, spelledOut } from "./cron-expression.ts";
import { instantOf, offsetAt } from "./local-time.ts";
import { checkZoneExists, zoneProblem } from "./zones.ts";

export const calendar: Calendar = {
  after: (timing, wall) => timeOf(timing, wall, { plain: after, fixed: fixedAfter }),
  latest: (timing, wall) => timeOf(timing, wall, { plain: latest, fixed: fixedLatest }),
  text: (wall) => new Date(wall).toISOString(),
};

/** No zone sets its clocks back by more than this. */
const setBackMaxMs = 3 * 3_600_000;

type Search = (cron: Croner.Cron, wall: number, zone: string) => number;

/**
 * Croner skips a fixed time that falls into a daylight saving gap which ends on the next day. So for fixed times it gets
 * no time zone, and computes only local times.
 */
function timeOf(
  timing: CronTiming,
  wall: number,
  search: Record<"plain" | "fixed", Search>,
): number {
  const { Cron, CronPattern } = croner();
  const { timezone } = timing;
  try {
    const [text, options] = [spelledOut(timing.cron), optionsOf(timing)];
    if (timezone === "UTC" || !new CronPattern(text, undefined, options).isFixedTime)
      return search.plain(new Cron(text, options), wall, timezone);
    return search.fixed(new Cron(text, optionsOf({ ...timing, timezone: "UTC" })), wall, timezone);
  } catch {
    // The master that accepted the schedule knew a time zone that this one does not.
    return 0;
  }
}

function after(cron: Croner.Cron, wall: number): number {
  return cron.nextRun(new Date(wall))?.getTime() ?? 0;
}

function latest(cron: Croner.Cron, wall: number): number {
  return cron.previousRuns(1, new Date(wall + 1))[0]?.getTime() ?? 0;
}

function fixedAfter(cron: Croner.Cron, wall: number, zone: string): number {
  for (let local = after(cron, wall + offsetAt(zone, wall)); local; local = after(cron, local)) {
    const instant = instantOf(zone, local);
    if (instant > wall) return instant;
  }
  return 0;
}

function fixedLatest(cron: Croner.Cron, wall: number, zone: string): number {
  // In a repeated hour, the clock has already shown later times.
  const offset = Math.max(offsetAt(zone, wall), offsetAt(zone, wall - setBackMaxMs));
  for (let local = latest(cron, wall + offset); local; local = latest(cron, local - 1)) {
    const instant = instantOf(zone, local);
    if (instant <= wall) return instant;
  }
  return 0;
}

let loaded: typeof Croner | undefined;

/** Loads Croner synchronously, because a decision cannot await an import. */
export function croner(): typeof Croner {
  return (loaded ??= createRequire(import.meta.url)("croner") as typeof Croner);
}

/**
 * By default, Croner treats "30 2,14 * * *" like an interval: it would lose the run at 02:30 in spring, and make
 * it twice in autumn. With `no-wildcard`, every list of fixed times runs once a day.
 */
function optionsOf({ timezone }: CronTiming): Croner.CronOptions {
  const zone = timezone === "UTC" ? { utcOffset: 0 } : { timezone };
  return { ...zone, mode: "5-or-6-parts", fixedTimeRule: "no-wildcard" };
}

const fieldWords: Readonly<Record<string, string>> = {
  second: "a second",
  minute: "a minute",
  hour: "an hour",
  day: "a day of the month",
  month: "a month",
  dayOfWeek: "a day of the week",
};

/** @throws SkeinError `invalid` */
export function checkCron(timing: CronTiming, wall: number): void {
  const { cron, timezone } = timing;
  checkZoneExists(timezone);
  const ambiguity = [zoneProblem(timezone), ambiguityOf(cron)].find((one) => one?.refuses);
  if (ambiguity) throw new SkeinError("invalid", ambiguity.what, { hint: ambiguity.hint });
  const text = JSON.stringify(cron);
  const hint = /\/(?:[6-9]\d|\d{3})/.test(cron)
    ? "A step value applies within one hour or day. For a longer period, use an interval: --every 90m"
    : 'Specify minute, hour, day, month and day of the week: "30 2 * * MON-FRI".';
  const problem = cronProblem(timing);
  if (problem !== undefined) {
    throw new SkeinError("invalid", `${text} is not a valid cron expression: ${problem}.`, {
      hint,
    });
  }
  if (calendar.after(timing, wall) > 0) return;
  throw new SkeinError("invalid", `${text} never matches any date.`, {
    hint: "Check the day and month fields. L means the last day of any month.",
  });
}

/** What the owner of a stored schedule should know about its times. */
export function warningOf({ cron, timezone }: CronTiming): string | undefined {
  const problems = [zoneProblem(timezone), ambiguityOf(cron)].filter((one) => one !== undefined);
  return problems.map(({ what, hint }) => `${what} ${hint}`).join(" ") || undefined;
}

function cronProblem(timing: CronTiming): string | undefined {
  const cron = spelledOut(timing.cron);
  if (/[^ -~]/.test(cron)) return "it contains a character that is not printable ASCII";
  // Croner would read this as the date of a single run.
  if (cron.includes(":")) return "it contains a colon";
  const verdict = croner().Cron.validate(cron, optionsOf(timing));
  if (verdict.valid) return undefined;
  const field = fieldWords[verdict.field ?? ""];
  const value = verdict.value ?? "";
  if (field && /^\w+$/.test(value)) return `${value} is not ${field}`;
  if (field) return `${value} is not a valid list, range or step for ${field}`;
  if (cron.startsWith("@"))
    return "the valid names are @hourly, @daily, @weekly, @monthly and @yearly";
  return `it needs 5 fields, or 6 with seconds first, but has ${cron.split(" ").length}`;
}
