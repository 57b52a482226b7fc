// Turns the warnings of a hosted worker's parts into sentences for the application.

import { type Log, type LogFields, silentLog } from "../../lib/log.ts";
import { capitalized } from "../../text/format.ts";

export function warningLog(onWarning: (text: string) => void, common: LogFields = {}): Log {
  const warn = (message: string, fields?: LogFields) => {
    // The hints are meant for the command line.
    const { hint: _, ...facts } = { ...common, ...fields };
    const pairs = Object.entries(facts)
      .filter(([, value]) => value !== undefined)
      .map(([name, value]) => `${name}: ${textOf(value)}`);
    const sentence = capitalized(message);
    onWarning(pairs.length === 0 ? `${sentence}.` : `${sentence} (${pairs.join(", ")}).`);
  };
  return {
    ...silentLog,
    warn,
    error: warn,
    with: (more) => warningLog(onWarning, { ...common, ...more }),
  };
}

function textOf(value: unknown): string {
  if (value instanceof Error) return value.message;
  return typeof value === "string" ? value : JSON.stringify(value);
}
