// Reads SQLite's result code from a thrown error (https://sqlite.org/rescode.html).

/** The primary result codes that are handled outside the journal. */
export const sqliteCodes = { busy: 5, corrupt: 11, full: 13, notADatabase: 26 } as const;

/** Returns the primary result code, or 0 if the error did not come from SQLite. */
export function sqliteCode(error: unknown): number {
  return sqliteExtendedCode(error) & 0xff;
}

/** Returns the extended result code, or 0 if the error did not come from SQLite. */
export function sqliteExtendedCode(error: unknown): number {
  const code = typeof error === "object" && error !== null && "errcode" in error && error.errcode;
  return typeof code === "number" ? code : 0;
}
