// Parses JSON log lines from `ctx.log` and similar loggers, for readable display.

import { parseExact, stringifyExact } from "../../../src/text/exact-json.ts";

export interface LogFields {
  readonly level: string;
  readonly message: string;
  /** The remaining fields: `frame=7 shot=12`. */
  readonly rest: string;
}

/** Returns undefined if the line is not a structured log line, or is too long to parse. */
export function fieldsOf(line: string): LogFields | undefined {
  if (!line.startsWith("{") || !line.endsWith("}") || line.length > longMax) return undefined;
  let said: Record<string, unknown>;
  try {
    said = parseExact(line) as Record<string, unknown>;
  } catch {
    return undefined;
  }
  const { ts: _ts, level, msg, ...others } = said;
  if (typeof level !== "string" || typeof msg !== "string") return undefined;
  const rest = Object.entries(others).map(([name, value]) => `${name}=${wordOf(value)}`);
  return { level, message: msg, rest: rest.join(" ") };
}

const longMax = 4_000;

const wordOf = (value: unknown): string =>
  typeof value === "string" && !/[\s="]/.test(value) ? value : stringifyExact(value);
