// The options that say how much disk space a master's history and its archive get.

import type { Command } from "commander";
import { pastLimits } from "../../protocol/past/past-limits.ts";
import { parseSize } from "../../protocol/policy/units.ts";
import { usageError } from "../text/errors.ts";

export interface SpaceFlags {
  readonly history?: string | undefined;
  readonly archive?: string | undefined;
}

const spaces = {
  history: {
    help: "disk space for a master's history, such as 20GiB (default: 7 days, at most 2 GB)",
    least: pastLimits.historyBytesMin,
    why: "backups and new masters need the history too",
  },
  archive: {
    help: "disk space for finished jobs, which are kept for 30 days (default: 10 GB)",
    least: pastLimits.archiveBytesMin,
    why: "results would be deleted before programs have read them",
  },
};
const names = ["history", "archive"] as const;

/** A wrong size is refused while the line is parsed, before an invitation is used or a unit is printed. */
export function spaceOptions(command: Command): Command {
  for (const name of names) {
    command.option(`--${name} <size>`, spaces[name].help, (size) => {
      bytesOf(name, size);
      return size;
    });
  }
  return command;
}

/** The options as words for the command line of `skein master`. */
export function spaceWords(flags: SpaceFlags): string[] {
  return names.flatMap((name) => (flags[name] === undefined ? [] : [`--${name}`, flags[name]]));
}

export function spaceBytes({ history, archive }: SpaceFlags) {
  return { historyBytes: bytesOf("history", history), archiveBytes: bytesOf("archive", archive) };
}

function bytesOf(name: keyof SpaceFlags, size: string | undefined): number | undefined {
  if (size === undefined) return undefined;
  const { least, why } = spaces[name];
  const bytes = parseSize(size, `--${name}`);
  if (bytes >= least) return bytes;
  throw usageError(
    `--${name}: ${size} is too little, because ${why}.`,
    `Give at least ${least / 2 ** 20}MiB.`,
  );
}
