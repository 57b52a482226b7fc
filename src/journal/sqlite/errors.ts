// Maps SQLite's result codes to journal outcomes, and decides which of them stop a master.

import { asError } from "../../lib/as-error.ts";
import { isSqliteNoSpace, sqliteCode, sqliteExtendedCode } from "../../lib/files/sqlite-code.ts";
import { JournalHalt } from "../halt.ts";
import type { AppendResult } from "../journal.ts";
import { EngineUnavailable } from "../unavailable.ts";

export type SqliteErrorKind =
  | "busy"
  | "full"
  | "too_large"
  | "read_only"
  | "io"
  | "corrupt"
  | "not_a_database"
  | "other";

const failures: ReadonlyMap<number, SqliteErrorKind> = new Map([
  [3, "read_only"], // PERM
  [5, "busy"],
  [6, "busy"], // LOCKED
  [8, "read_only"],
  [10, "io"], // failed reads, writes, fsyncs and locks
  [11, "corrupt"],
  [13, "full"],
  [14, "io"], // CANTOPEN: the WAL or its index went away
  [15, "busy"], // PROTOCOL: lost the race for a WAL lock too often
  [18, "too_large"],
  [23, "read_only"], // AUTH
  [26, "not_a_database"],
]);

/** The file was moved or deleted under the open connection: its next commit would be lost. */
const readOnlyMoved = 1032;
/** A trigger refused the statement. The only trigger is that of a journal that has ended (end.ts). */
const constraintTrigger = 1811;

/** Given the journal's `path`, this also detects a lack of space that SQLite reports as an I/O error. */
export function errorKindOf(error: unknown, path?: string): SqliteErrorKind {
  if (path !== undefined && isSqliteNoSpace(error, path)) return "full";
  if (sqliteExtendedCode(error) === readOnlyMoved) return "io";
  return failures.get(sqliteCode(error)) ?? "other";
}

/** Returns the result of a failed append. Throws if the master must stop. */
export function failedAppend(error: unknown, path?: string): AppendResult {
  if (sqliteExtendedCode(error) === constraintTrigger) throw movedAway(path ?? "this path");
  const cause = asError(error);
  const failure = errorKindOf(error, path);
  switch (failure) {
    case "full":
      return { kind: "refused", code: "no_space", why: `no space left (${cause.message})` };
    case "too_large":
      return { kind: "refused", code: "too_large", why: cause.message };
    case "read_only":
      return { kind: "refused", code: "forbidden", why: cause.message };
    case "busy":
    case "other":
      return { kind: "unknown", cause };
    case "io":
    case "corrupt":
    case "not_a_database":
      throw haltOf(error);
    default:
      return failure satisfies never;
  }
}

/**
 * Returns a halt for a failed disk or damaged file, `EngineUnavailable` for a lock or a full disk, and any
 * other error unchanged.
 */
export function haltOf(error: unknown, path?: string): Error {
  const cause = asError(error);
  switch (errorKindOf(error, path)) {
    case "busy":
    case "full":
      return new EngineUnavailable(`the journal is temporarily unavailable (${describe(error)})`, {
        cause,
      });
    case "io":
      return new JournalHalt("fsync_failed", {
        what: `SQLite could not read or write the journal (${describe(error)})`,
        why: "the data on disk is unknown until the journal is reopened",
        todo: "Check the disk and its free space, then restart this master",
        cause,
      });
    case "corrupt":
    case "not_a_database":
      return new JournalHalt("corrupt", {
        what: `SQLite reports that the journal is corrupt (${describe(error)})`,
        why: "a journal cannot be repaired safely",
        todo: "Check the disk, then restore this journal from another master or a backup",
        cause,
      });
    default:
      return cause;
  }
}

export function describe(error: unknown): string {
  const { message } = asError(error);
  const code = sqliteExtendedCode(error);
  return code === 0 ? message : `${message}, code ${code}`;
}

export function movedAway(path: string): JournalHalt {
  return new JournalHalt("preflight", {
    what: `the journal at ${path} is closed`,
    why: "it has been or is being moved to etcd or PostgreSQL",
    todo: "Run `skein journal move URL` again with the same URL, then start the master without --journal. If the move had --database, use that for both commands",
  });
}
