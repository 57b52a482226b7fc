// Formats numbers, times and names for display.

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

function both(large: number, unit: string, small: number, smaller: string): string {
  return small === 0 ? `${large}${unit}` : `${large}${unit} ${small}${smaller}`;
}

/** Formats an age in one unit: "12 s ago", "2m ago". Returns "" for null. */
export function ago(iso: string | null, now: number): string {
  if (iso === null) return "";
  const ms = now - Date.parse(iso);
  if (ms < 1_000) return "just now";
  const [large = ""] = duration(ms).split(/(?<=[mhd]) /);
  return `${large} ago`;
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

/** "1,000". */
export function count(n: number): string {
  return String(n).replace(/\B(?=(\d{3})+$)/g, ",");
}

/** "1 task", "2 tasks". */
export function plural(n: number, one: string, many = `${one}s`): string {
  return `${count(n)} ${n === 1 ? one : many}`;
}

/** "512 B", "1.5 KiB", "12 GiB". */
export function bytes(n: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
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
  return name === "memory" ? bytes((n / 1_000) * 2 ** 20) : thousandths(n);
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

/** Abbreviates the home directory as ~. */
export function homePath(path: string, home: string | undefined): string {
  return home && path.startsWith(`${home}/`) ? `~${path.slice(home.length)}` : path;
}
