// The option that says how much disk space a master's history gets.

import type { Command } from "commander";
import { pastLimits } from "../../protocol/past/past-limits.ts";
import { parseSize } from "../../sdk/units.ts";
import { usageError } from "../text/errors.ts";

export interface HistoryFlag {
  readonly history?: string | undefined;
}

/** A wrong size is refused while the line is parsed, before an invitation is used or a unit is printed. */
export function historyOption(command: Command): Command {
  const help = "disk space for a master's history, such as 20GiB (default: 7 days, at most 2 GB)";
  return command.option("--history <size>", help, (history) => {
    historyBytesOf({ history });
    return history;
  });
}

/** The option as words for the command line of `skein master`. */
export function historyWords({ history }: HistoryFlag): string[] {
  return history === undefined ? [] : ["--history", history];
}

export function historyBytesOf({ history }: HistoryFlag): number | undefined {
  if (history === undefined) return undefined;
  const bytes = parseSize(history, "--history");
  if (bytes >= pastLimits.historyBytesMin) return bytes;
  throw usageError(
    `--history: ${history} is too little, because backups and new masters need the history too.`,
    `Give at least ${pastLimits.historyBytesMin / 2 ** 20}MiB.`,
  );
}
