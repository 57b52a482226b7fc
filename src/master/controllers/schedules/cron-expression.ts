// Translates the expressions of other schedulers into the cron expressions that Croner reads: those of cron, Kubernetes,
// Quartz and systemd. A schedule stores the translation, so masters of every version plan the same runs.

import type { Timing } from "../../../core/schedules/schedule.ts";
import { parseDuration } from "../../../protocol/units/duration.ts";
import { SkeinError } from "../../../protocol/errors.ts";

interface Field {
  readonly min: number;
  readonly max: number;
  readonly names?: readonly string[];
}

const weekdays = "sunday monday tuesday wednesday thursday friday saturday".split(" ");
const months =
  "january february march april may june july august september october november december".split(
    " ",
  );
/** From the second to the day of the week. */
const fields: readonly Field[] = [
  { min: 0, max: 59 },
  { min: 0, max: 59 },
  { min: 0, max: 23 },
  { min: 1, max: 31 },
  { min: 1, max: 12, names: months },
  { min: 0, max: 6, names: weekdays },
];

/** The result still needs `checkCron`. @throws SkeinError `invalid` */
export function readCronExpression(expression: string, timezone: string | undefined): Timing {
  const [, before, text = "", after] =
    /^(?:(?:CRON_)?TZ=(\S+) )?(.*?)(?: (UTC|[A-Z][a-z]+\/[A-Z][a-z][\w/-]+))?$/.exec(expression) ??
    [];
  const zones = [...new Set([before, after, timezone].filter((zone) => zone !== undefined))];
  if (zones.length > 1)
    throw invalid(expression, `has two time zones: ${zones.join(" and ")}`, "Specify only one.");
  const [, every] = /^@every (.+)$/i.exec(text) ?? /^rate\((.+)\)$/.exec(text) ?? [];
  if (every !== undefined) return { kind: "every", everyMs: parseDuration(every, "@every") };
  checkNotJenkins(text);
  const typed = fromSystemd(text) ?? withoutYear(text);
  // `checkCron` would be too late for Quartz's range 6-2, whose days are spelled out with cron's names.
  const problem = typed.includes("?") ? ambiguityOf(typed) : undefined;
  if (problem?.refuses) throw new SkeinError("invalid", problem.what, { hint: problem.hint });
  return { kind: "cron", cron: spelledOut(typed), timezone: zones[0] ?? "UTC" };
}

function invalid(expression: string, what: string, hint: string): SkeinError {
  return new SkeinError("invalid", `${JSON.stringify(expression)} ${what}.`, { hint });
}

function checkNotJenkins(text: string): void {
  const hashed = /(?<=^| )H(?:\((\d+)-(\d+)\))?(\/\d+)?(?= |$)/g;
  const fixed = text.replace(hashed, (_, from?: string, to?: string, step?: string) => {
    if (step === undefined) return from ?? "1";
    return from === undefined ? `*${step}` : `${from}-${to}${step}`;
  });
  if (fixed === text) return;
  const hint = `Choose the time yourself, such as ${JSON.stringify(fixed)}.`;
  throw invalid(text, "uses Jenkins's H syntax, which lets Jenkins choose the time", hint);
}

const systemdWords: Readonly<Record<string, string>> = {
  minutely: "* * * * *",
  hourly: "0 * * * *",
  daily: "0 0 * * *",
  // Unlike @weekly, which is on Sunday.
  weekly: "0 0 * * MON",
  monthly: "0 0 1 * *",
  quarterly: "0 0 1 1,4,7,10 *",
  semiannually: "0 0 1 1,7 *",
  yearly: "0 0 1 1 *",
  annually: "0 0 1 1 *",
};

/** Reads OnCalendar's "Mon..Fri *-*-01 09:30:00", of which each part may be left out. */
function fromSystemd(text: string): string | undefined {
  if (Object.hasOwn(systemdWords, text)) return systemdWords[text];
  const parts =
    /^(?:((?:mon|tue|wed|thu|fri|sat|sun)[a-z,.-]*) )?(?:(?:\*-)?([\d*,./]+)-([\d*,./]+) )?(?:([\d*,./]+):([\d*,./]+)(?::([\d*,./]+))? )?$/i.exec(
      `${text} `,
    );
  if (!parts) return undefined;
  const [, weekday, month = "*", day = "*", hour = "0", minute = "0", second = "0"] = parts;
  // For systemd, both the date and the day of the week must match.
  const days = weekday === undefined ? "*" : `${day === "*" ? "" : "+"}${weekday.toUpperCase()}`;
  const expression = `${second} ${minute} ${hour} ${day} ${month} ${days}`;
  return expression
    .replaceAll("..", "-")
    .replaceAll(/\b0(?=\d)/g, "")
    .replace(/^0 /, "");
}

/** Quartz has a seventh field for the year. */
function withoutYear(text: string): string {
  const words = text.split(" ");
  if (words.length !== 7 || words[6] !== "*") return text;
  const problem = numberedWeekdays(words.slice(0, 6));
  if (problem) throw new SkeinError("invalid", problem.what, { hint: problem.hint });
  return words.slice(0, 6).join(" ");
}

/**
 * Quartz and AWS number the days of the week from Sunday, which is 1. The step of a range and the number after # are not
 * days.
 */
function withQuartzNames(field: string): string {
  return field.replace(/(?<=^|[,+-])\d+/g, (day) => nameOfWeekday(Number(day) - 1) ?? day);
}

function nameOfWeekday(day: number): string | undefined {
  return weekdays[day]?.slice(0, 3).toUpperCase();
}

/** For an expression that may be Quartz's or AWS's. Its last word is the day of the week. */
function numberedWeekdays(words: readonly string[]): CronProblem | undefined {
  const field = words.at(-1) ?? "";
  if (!/(?:^|[,+-])\d/.test(field)) return undefined;
  const named = JSON.stringify([...words.slice(0, -1), withQuartzNames(field)].join(" "));
  return {
    what: `${JSON.stringify(words.join(" "))} has numeric days of the week, where 1 means Sunday in Quartz and on AWS, but Monday in cron.`,
    hint: `Use day names, such as MON-FRI. In Quartz and on AWS, it means ${named}.`,
    refuses: true,
  };
}

/** Rewrites only what Croner would refuse: "Monday", the step "5/15", and the range "22-2". */
export function spelledOut(cron: string): string {
  const words = cron.split(" ");
  if (words.length !== 5 && words.length !== 6) return cron;
  const spelled = fields
    .slice(-words.length)
    .map((field, i) => (words[i] ?? "").replace(/[^,+]+/g, (item) => itemSpelledOut(item, field)));
  return spelled.join(" ");
}

function itemSpelledOut(typed: string, { min, max, names = [] }: Field): string {
  const indexOf = (word: string) =>
    word.length < 3 ? -1 : names.findIndex((name) => name.startsWith(word.toLowerCase()));
  const item = typed.replace(/[a-z]{4,}/gi, (word) =>
    indexOf(word) < 0 || /^...l$/i.test(word) ? word : word.slice(0, 3).toUpperCase(),
  );
  const [, from = "", to, step] = /^(\w*)(?:-(\w+))?(?:\/(\d+))?$/.exec(item) ?? [];
  const numberOf = (word: string) => (indexOf(word) < 0 ? Number(word) : indexOf(word) + min);
  const [first, last] = [numberOf(from), numberOf(to ?? "")];
  if (to === undefined) {
    if (step === undefined || !(first <= max)) return item;
    // Beside a ?, a numeric day of the week would be refused.
    if (names === weekdays && indexOf(from) >= 0) return `${from}-SAT/${step}`;
    return from === "" ? `*/${step}` : `${first}-${max}/${step}`;
  }
  const size = max - min + 1;
  // Sunday is 0 and 7, so FRI-SUN is an ordinary range.
  const wraps =
    last < first && last >= min && first <= (names === weekdays ? 7 : max) && !/^sun$/i.test(to);
  if (!wraps || Number(step) === 0) return item;
  const values: number[] = [];
  for (let n = first; n <= last + size; n += Number(step ?? 1))
    values.push(((n - min) % size) + min);
  return values.map((n) => names[n - min]?.slice(0, 3).toUpperCase() ?? n).join(",");
}

/** In cron, both day fields must match if one begins with "*". Croner needs a "+" for that if it has a step, as in BullMQ and Kubernetes. */
function withBothDays(cron: string): string {
  const words = cron.split(" ");
  const [day = "*", , weekday = "*"] = words.slice(-3);
  const areLimited = [day, weekday].every((field) => !/(?:^|,)[*?](?:,|$)/.test(field));
  const hasStar = day.startsWith("*") || weekday.startsWith("*");
  if (words.length < 5 || !areLimited || !hasStar || weekday.startsWith("+")) return cron;
  return [...words.slice(0, -1), `+${weekday}`].join(" ");
}

export interface CronProblem {
  readonly what: string;
  readonly hint: string;
  /** Whether a new schedule is refused. A schedule that an older version has stored keeps its times. */
  readonly refuses: boolean;
}

/** Says why an expression that Croner reads may not run when its author thinks. */
export function ambiguityOf(cron: string): CronProblem | undefined {
  const words = cron.split(" ");
  const text = JSON.stringify(cron);
  const both = withBothDays(cron);
  if (both !== cron) {
    const what = `${text} runs if either day field matches in BullMQ and Kubernetes, but only if both match in cron.`;
    return {
      what,
      hint: `Use "${both}" to require both, or replace the * with a range to match either.`,
      refuses: true,
    };
  }
  if (words.length === 6 && (words[2] === "?" || words[4] === "?")) {
    const expression = [...words.slice(0, 4), withQuartzNames(words[4] ?? "")].join(" ");
    const what = `${text} ends with a year, as on AWS, but Skein reads the first of six fields as seconds.`;
    return { what, hint: `Omit the year, and name any days: "${expression}".`, refuses: true };
  }
  // Quartz and AWS require a ? beside a day of the week, and cron has none.
  return words.length <= 6 && words.includes("?") ? numberedWeekdays(words) : undefined;
}
