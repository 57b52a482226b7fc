// Converts the SQL values in the options of an outbox row. The row is committed before Skein can reject it, so the
// values that `json_build_object` produces from ordinary columns must be accepted.

import { durationUnits } from "../../../protocol/units/duration.ts";
import { JsonNumber, parseExact } from "../../../text/exact-json.ts";
import { durationOptions, enqueueOptions } from "../../../protocol/model/job-options.ts";
import { isObject } from "../http/validation.ts";

type Fields = Readonly<Record<string, unknown>>;

const textOptions = enqueueOptions.filter(({ unit }) => unit === "text");

/** `exact` has the same options with all digits of their numbers. `wall` is the time of the call. */
export function withSqlValues(options: Fields, exact: Fields, wall: number): Fields {
  const converted = { ...options };
  for (const { name } of textOptions) {
    if (name in exact) converted[name] = textOf(exact[name]);
  }
  const { labels, concurrency } = exact;
  if (isObject(labels) && !(labels instanceof JsonNumber)) {
    // A NULL column gives no label.
    const given = Object.entries(labels).filter(([, value]) => value !== null);
    converted["labels"] = Object.fromEntries(given.map(([name, value]) => [name, textOf(value)]));
  }
  if (isObject(concurrency) && "key" in concurrency) {
    converted["concurrency"] = { ...concurrency, key: textOf(concurrency["key"]) };
  }
  for (const { name } of durationOptions) {
    const time = options[name];
    if (typeof time === "string") converted[name] = intervalMs(time, wall) ?? time;
  }
  return converted;
}

/** The key that a row's options name, even if they are otherwise invalid. */
export function concurrencyKeyIn(json: string): string | undefined {
  try {
    const options = parseExact(json);
    const concurrency = isObject(options) && options["concurrency"];
    const key = isObject(concurrency) && textOf(concurrency["key"]);
    return typeof key === "string" ? key : undefined;
  } catch {
    // PostgreSQL takes JSON that is too deep for the exact parser. Such a row is refused when it is read.
    return undefined;
  }
}

/** Numbers and booleans are written as a cast to `text` would write them. */
function textOf(value: unknown): unknown {
  if (value instanceof JsonNumber) return value.text;
  return typeof value === "number" || typeof value === "boolean" ? String(value) : value;
}

/** PostgreSQL's default output, such as "1 mon 2 days -03:00:00". Each part has its own sign. */
const interval =
  /^(?:([-+]?\d+) years? ?)?(?:([-+]?\d+) mons? ?)?(?:([-+]?\d+) days? ?)?(?:([-+]?)(\d+):(\d\d):(\d\d(?:\.\d+)?))?$/;

/** Adds an interval to `wall` as PostgreSQL does in UTC. A negative one, as from `due - now()`, is no delay. */
function intervalMs(text: string, wall: number): number | undefined {
  const [whole, years = 0, months = 0, days = 0, sign, hours = 0, minutes = 0, seconds = 0] =
    interval.exec(text) ?? [];
  if (!whole) return undefined;
  const end = new Date(wall);
  const day = end.getUTCDate();
  end.setUTCMonth(end.getUTCMonth() + 12 * +years + +months);
  // A month after 31 January is the last day of February.
  if (end.getUTCDate() !== day) end.setUTCDate(0);
  const { d, h, m, s } = durationUnits;
  const timeMs = (sign === "-" ? -1 : 1) * (+hours * h + +minutes * m + +seconds * s);
  return Math.max(0, end.getTime() - wall + +days * d + timeMs);
}
