// The options that say how much disk space a master's history and its archive get, and how much room the database has.

import type { Command } from "commander";
import { limits } from "../../protocol/limits.ts";
import { pastLimits } from "../../protocol/past/past-limits.ts";
import { parseSize } from "../../protocol/policy/units.ts";
import type { Io } from "../process/io.ts";
import { usageError } from "../text/errors.ts";

export interface SpaceFlags {
  readonly history?: string | undefined;
  readonly archive?: string | undefined;
  readonly databaseMax?: string | undefined;
}

const spaces = {
  history: {
    flag: "--history",
    help: "disk space for a master's history, such as 20GiB (default: 7 days, at most 2 GB)",
    least: pastLimits.historyBytesMin,
    why: "backups and new masters need the history too",
  },
  archive: {
    flag: "--archive",
    help: "disk space for finished jobs, which are kept for 30 days (default: 10 GB)",
    least: pastLimits.archiveBytesMin,
    why: "results would be deleted before programs have read them",
  },
  databaseMax: {
    flag: "--database-max",
    help: "space to use in PostgreSQL; its disk needs twice as much (SKEIN_DATABASE_MAX; default: 10GiB)",
    least: limits.databaseBytesMin,
    why: "a single stored blob can be larger",
  },
};
const names = ["history", "archive", "databaseMax"] as const;

/** A wrong size is refused while the line is parsed, before an invitation is used or a unit is printed. */
export function spaceOptions(command: Command): Command {
  for (const name of names) {
    const { flag, help } = spaces[name];
    command.option(`${flag} <size>`, help, (size) => {
      bytesOf(name, size);
      return size;
    });
  }
  return command;
}

/** The options as words for the command line of `skein master`. */
export function spaceWords(flags: SpaceFlags): string[] {
  return names.flatMap((name) =>
    flags[name] === undefined ? [] : [spaces[name].flag, flags[name]],
  );
}

export function spaceBytes(flags: SpaceFlags, env: Io["env"] = {}) {
  const { history, archive, databaseMax = env["SKEIN_DATABASE_MAX"] || undefined } = flags;
  return {
    historyBytes: bytesOf("history", history),
    archiveBytes: bytesOf("archive", archive),
    databaseBytes: bytesOf("databaseMax", databaseMax),
  };
}

function bytesOf(name: keyof SpaceFlags, size: string | undefined): number | undefined {
  if (size === undefined) return undefined;
  const { flag, least, why } = spaces[name];
  const bytes = parseSize(size, flag);
  if (bytes >= least) return bytes;
  throw usageError(
    `${flag}: ${size} is too small, because ${why}.`,
    `Specify at least ${least / 2 ** 20}MiB.`,
  );
}
