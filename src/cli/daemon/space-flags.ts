// The options that size a master: the disk space of its history and archive, the room in the database, and its memory.

import type { Command } from "commander";
import { limits } from "../../protocol/limits.ts";
import { pastLimits } from "../../protocol/limits/past.ts";
import { parseSize } from "../../protocol/units/sizes.ts";
import type { Io } from "../process/io.ts";
import { usageError } from "../text/errors.ts";

export interface SpaceFlags {
  readonly history?: string | undefined;
  readonly archive?: string | undefined;
  readonly databaseMax?: string | undefined;
  readonly masterMemory?: string | undefined;
}

const spaces = {
  history: {
    flag: "--history",
    help: "disk space for a master's history, such as 20GiB (default: 7 days, at most 2000MiB)",
    least: pastLimits.historyBytesMin,
    why: "backups and new masters need the history too",
  },
  archive: {
    flag: "--archive",
    help: "disk space for finished jobs, which are kept for 30 days (default: 10000MiB)",
    least: pastLimits.archiveBytesMin,
    why: "results would be deleted before clients have read them",
  },
  databaseMax: {
    flag: "--database-max",
    help: "space to use in PostgreSQL; its disk needs twice as much (SKEIN_DATABASE_MAX; default: 10GiB)",
    least: limits.databaseBytesMin,
    why: "a single stored blob can be larger",
  },
  masterMemory: {
    flag: "--master-memory",
    help: "memory for a master, which limits the backlog (SKEIN_MASTER_MEMORY; default: that of its container or machine)",
    least: limits.masterReserveBytes,
    why: "a busy master needs more even without a backlog",
  },
};
const names = ["history", "archive", "databaseMax", "masterMemory"] as const;

/** An invalid size is refused during argument parsing, before an invitation is used or a unit is printed. */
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

/** The options as arguments for `skein master`. */
export function spaceWords(flags: SpaceFlags): string[] {
  return names.flatMap((name) =>
    flags[name] === undefined ? [] : [spaces[name].flag, flags[name]],
  );
}

export function spaceBytes(flags: SpaceFlags, env: Io["env"] = {}) {
  const { history, archive, databaseMax = env["SKEIN_DATABASE_MAX"] || undefined } = flags;
  const { masterMemory = env["SKEIN_MASTER_MEMORY"] || undefined } = flags;
  return {
    memoryBytes: bytesOf("masterMemory", masterMemory),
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
