// Writes counts, sizes, durations, ids and lists, so that they read the same in every part of Skein.
// The core uses this file, so nothing here may depend on a clock or a locale.

/** "4 ms", "0.4 s", "12 s", "2m 10s", "3h", "2d 4h". */
export function duration(ms: number): string {
  if (ms < 99.5) return `${Math.max(0, Math.round(ms))} ms`;
  const seconds = ms / 1_000;
  if (seconds < 9.95) return `${seconds.toFixed(1)} s`;
  const whole = Math.round(seconds);
  if (whole < 60) return `${whole} s`;
  const minutes = Math.floor(whole / 60);
  if (minutes < 60) return both(minutes, "m", whole % 60, "s");
  const hours = Math.floor(minutes / 60);
  if (hours < 24) return both(hours, "h", minutes % 60, "m");
  return both(Math.floor(hours / 24), "d", hours % 24, "h");
}

/** Like `duration`, for run times that are compared with each other: "240 ms", "1.2 s". */
export function runTime(ms: number): string {
  return ms < 999.5 ? `${Math.max(0, Math.round(ms))} ms` : duration(ms);
}

/** Like `runTime`, for calls and the ticks of an axis, which are often below a millisecond: "0.8 ms", "42 ms". */
export function latency(ms: number): string {
  return ms < 9.95 ? `${ms.toFixed(1)} ms` : runTime(ms);
}

function both(large: number, unit: string, small: number, smaller: string): string {
  return small === 0 ? `${large}${unit}` : `${large}${unit} ${small}${smaller}`;
}

/** Writes a setting or a measured time. A short one stays exact: "150 ms", "1.5 s", "90 s", "2h". */
export function timeSpan(ms: number): string {
  if (ms < 999.5) return `${Math.round(ms)} ms`;
  return ms <= 120_000 ? `${Math.round(ms) / 1_000} s` : duration(ms);
}

/** Writes a countdown, which is rounded up to seconds: "5 s", "1h 58m". */
export function timeLeft(ms: number): string {
  return ms > 0 ? timeSpan(Math.ceil(ms / 1_000) * 1_000) : "0 s";
}

/** Like `duration`, for an outage. It is never less than "0.1 s", because it is not measured more exactly. */
export function took(ms: number): string {
  return duration(Math.max(100, ms));
}

/** Writes an estimate, which is rounded up to one unit: "less than a second", "90 s", "5 min", "4 days". */
export function lasting(ms: number): string {
  if (ms < 1_000) return "less than a second";
  const seconds = Math.ceil(ms / 1_000);
  if (seconds <= 120) return `${seconds} s`;
  const minutes = Math.ceil(seconds / 60);
  if (minutes <= 120) return `${minutes} min`;
  const hours = Math.ceil(minutes / 60);
  return hours <= 72 ? `${hours} h` : `${Math.ceil(hours / 24)} days`;
}

/** Writes an age, which is rounded down to one unit: "12 s", "2m", "3h", "2d". */
export function age(ms: number): string {
  if (ms < 60_000) return `${Math.floor(ms / 1_000)} s`;
  if (ms < 3_600_000) return `${Math.floor(ms / 60_000)}m`;
  return ms < 86_400_000 ? `${Math.floor(ms / 3_600_000)}h` : `${Math.floor(ms / 86_400_000)}d`;
}

/** "just now", "12 s ago", "2m ago". Returns "" for null. */
export function ago(iso: string | null, now: number): string {
  if (iso === null) return "";
  const ms = now - Date.parse(iso);
  return ms < 1_000 ? "just now" : `${age(ms)} ago`;
}

/** Like `ago`, for a time that may be still to come: "in 6d 23h". */
export function fromNow(iso: string, now: number): string {
  const ms = Date.parse(iso) - now;
  return ms > 0 ? `in ${duration(ms)}` : ago(iso, now);
}

/** Formats the time between two timestamps. A null `to` means now. */
export function between(from: string | null, to: string | null, now: number): string {
  if (from === null) return "";
  return duration(Math.max(0, (to === null ? now : Date.parse(to)) - Date.parse(from)));
}

/** "1,000", "0.125". */
export function count(n: number): string {
  return String(Number(n.toFixed(3))).replace(/\d+/, (whole) =>
    whole.replace(/\B(?=(\d{3})+$)/g, ","),
  );
}

/** "1 task", "2 tasks". */
export function plural(n: number, one: string, many = `${one}s`): string {
  return `${count(n)} ${n === 1 ? one : many}`;
}

/** "2.5/s", "1,200/s". */
export function perSecondText(rate: number): string {
  return `${rate > 0 && rate < 10 ? rate.toFixed(1) : count(Math.round(rate))}/s`;
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

const entities: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "'": "&#39;",
};

export function escapeHtml(text: string): string {
  return text.replace(/[&<>"']/g, (mark) => entities[mark] ?? "");
}

/** Names the first `max` and counts the rest: "a, b", "a, b, c, d, e and 3 more". */
export function listed(names: readonly string[], max = 5): string {
  const shown = names.slice(0, max).join(", ");
  return names.length > max ? `${shown} and ${count(names.length - max)} more` : shown;
}

/** "512 B", "1.5 KiB", "12 GiB". */
export function sizeText(n: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let value = n;
  let unit = 0;
  while (value >= 1_023.5 && unit < units.length - 1) {
    value /= 1_024;
    unit++;
  }
  return `${unit === 0 || value >= 9.95 ? Math.round(value) : value.toFixed(1)} ${units[unit]}`;
}

/** Formats a number of thousandths: 1500 is "1.5". */
export function thousandths(n: number): string {
  return String(n / 1_000);
}

/** Formats a resource amount given in thousandths. The unit of memory is MiB. */
export function amount(name: string, n: number): string {
  return name === "memory" ? sizeText((n / 1_000) * 2 ** 20) : thousandths(n);
}

/** Shortens a job id to a prefix that identifies it and that all commands accept. */
export function shortId(id: string): string {
  return id.slice(0, 8);
}

export function labelText(labels: Readonly<Record<string, string>>): string {
  return Object.entries(labels)
    .map(([name, value]) => `${name}=${value}`)
    .join(" ");
}

/** The closest known word, if at most a third of its letters differ. */
export function nearest(word: string, known: readonly string[]): string | undefined {
  const lower = word.toLowerCase().slice(0, 64);
  const [best] = known
    .map((name) => ({ name, far: distance(lower, name.toLowerCase()) }))
    .filter(({ name, far }) => far <= Math.ceil(name.length / 3))
    .toSorted((a, b) => a.far - b.far);
  return best?.name;
}

/** The Levenshtein distance. */
export function distance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, i) => i);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const same = a[i - 1] === b[j - 1] ? 0 : 1;
      const [left = 0, above = 0, corner = 0] = [next[j - 1], row[j], row[j - 1]];
      next.push(Math.min(left + 1, above + 1, corner + same));
    }
    row = next;
  }
  return row[b.length] ?? 0;
}

/** "238 reused, 2 computed" */
export function cacheText(counts: Record<"reused" | "computed" | "unstored", number>): string {
  const text = `${count(counts.reused)} reused, ${count(counts.computed)} computed`;
  return counts.unstored > 0 ? `${text} (${count(counts.unstored)} of them not cached)` : text;
}

interface NotedStep {
  readonly stopped?: boolean | undefined;
  readonly skipped?: boolean | undefined;
  readonly inherited?: boolean | undefined;
  readonly outcomeUnknown?: boolean | undefined;
  readonly triesDropped?: boolean | undefined;
}

/** The words that the command line and the dashboard add to the state of a step. */
export function stepNotes({
  stopped,
  skipped,
  inherited,
  outcomeUnknown,
  triesDropped,
}: NotedStep): string[] {
  return [
    ...(outcomeUnknown ? ["outcome unknown"] : []),
    ...(inherited ? ["inherited"] : []),
    ...(stopped ? ["stopped by the task"] : []),
    ...(triesDropped ? ["remaining tries dropped"] : []),
    ...(skipped ? ["skipped in a replay"] : []),
  ];
}

export const raiseLevelAdvice =
  "To raise it, restart all masters without SKEIN_FEATURE_LEVEL and --feature-level.";

/** Marks the cut with an ellipsis. */
export function truncateText(text: string, max: number): string {
  return text.length <= max ? text : `${text.slice(0, max - 1)}…`;
}
