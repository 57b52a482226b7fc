// The contract of a master's three connections to PostgreSQL. Importing this file does not load the driver.
//
// A call is one query and one transaction, and leaves no state on a shared backend, so a pooler may stand in
// between. It may hold several statements, and returns the rows of the last. A `bigint` or `numeric` arrives as
// a number, and a `bytea` as a Buffer. The calls of a connection run in order, so each must be short.
// Every call ends, and none is retried. A call rejects with `DatabaseFailure`, or with a halt after the close.

import type { EngineWarning, Journal } from "../journal.ts";
import type { Argument } from "./function-call.ts";
import { sql, type Sql } from "./sql.ts";

export interface Database extends AsyncDisposable {
  readonly schema: Sql;
  readonly schemaName: string;
  /** Names the database in messages. It has no user or password. */
  readonly address: string;
  /** What protects the latest connection. `local` is a socket or loopback, without a verified certificate. */
  readonly security: Security;
  /** The server's latest warning, and any problem with the files of the credentials. */
  readonly warnings: readonly EngineWarning[];
  /** How many connections have been opened. */
  readonly connects: number;
  /** Says how corrected credentials reach this master. */
  readonly loginAdvice: string;
  /** An expression for the highest index that a trim may delete. If it gives null, nothing is deleted. */
  trimBound: Sql | undefined;
  /** Reads a few small rows. Elections wait for this connection. */
  read<Row>(statement: Sql): Promise<Row[]>;
  /** Reads on the connection for bulk data. */
  bulk<Row>(statement: Sql): Promise<Row[]>;
  /** Writes on the connection for bulk data, and resolves when that is durable. A failed write may still land. */
  write<Row>(statement: Sql): Promise<Row[]>;
  /** Uses the connection that is kept free for the journal's appends. The statement must evaluate `durably`. */
  append<Row>(statement: Sql): Promise<Row[]>;
  /** Calls the function `append` (batches.ts) on that same connection. */
  callAppend(values: readonly Argument[]): Promise<boolean>;
  /** Opens that connection and looks up the function, unless a call has already done so. */
  prepareAppend(): Promise<void>;
}

/** How long a failure or a warning is reported after it last occurred. */
export const warnMs = 30_000;

export type Security = "verified" | "local" | "unverified" | "plain";

/** Returns undefined if the journal has another engine. */
export function databaseOf(
  journal: Journal & { readonly database?: Database },
): Database | undefined {
  return journal.database;
}

/**
 * The settings of every transaction that writes. A function's SET clause would end before the commit. The
 * timeout keeps resends from piling up, and only a warning tells that a commit was not replicated.
 */
export const durably = sql`
  case when current_setting('synchronous_commit') <> 'remote_apply'
    then set_config('synchronous_commit', 'on', true) end,
  set_config('lock_timeout', '1500', true), set_config('client_min_messages', 'warning', true)`;

/** An expression that says whether this session refuses writes, as providers arrange for a database that is full. */
export const isReadOnly = sql`current_setting('default_transaction_read_only')::bool`;
