// Sends a statement, with its bytes as COPY data. A server may log statements and bound parameters, but not that.
//
// The COPY stores nothing. Its WHERE clause puts each value into a setting of the transaction, where the statement
// reads it, and then discards the row. So this needs no table or privilege of its own.
//
// - The data waits for the server's CopyInResponse, which costs a second round trip. PostgreSQL would accept it
//   earlier, but a pooler would miss the CopyDone, and never take its server connection back.
// - The COPY comes first. No timeout ends a request that is cut short, so it must not hold a lock on a row by then.

import type { Client, Connection, QueryResult } from "pg";
import { dataMark, type Sql } from "./sql.ts";

/** The driver has no public API for COPY. `pg-copy-streams` cannot return the rows of the statement that follows. */
interface CopyConnection extends Connection {
  sendCopyFromChunk(chunk: Buffer): void;
  endCopyFrom(): void;
}

export interface Request {
  /** The statements that must begin the transaction. */
  readonly opening: Sql;
  readonly statement: Sql;
}

/** The signature of COPY's binary format, its flags, and the length of its extension. */
const header = Buffer.from("PGCOPY\n\xff\r\n\0\0\0\0\0\0\0\0\0", "latin1");
const trailer = Buffer.of(0xff, 0xff);
const settingOf = (at: number) => `skein.data_${at}`;

/** Returns the rows of the last statement. */
export async function send(client: Client, schema: Sql, { opening, statement }: Request) {
  const { data = [] } = statement;
  let at = 0;
  const text = statement.sql.replaceAll(
    dataMark,
    () => `decode(current_setting('${settingOf(at++)}'),'hex')`,
  );
  const results: QueryResult | QueryResult[] = await (data.length === 0
    ? client.query(`${opening.sql}; ${text}`)
    : queryWithRows(client, `${opening.sql}; ${copyInto(schema)}; ${text}`, rowsOf(data)));
  const rows: unknown[] | undefined = [results].flat().at(-1)?.rows;
  return rows;
}

/**
 * A COPY that waits for a vanished machine holds a snapshot, and so delays vacuum in the entire database. Only TCP's
 * probes end that wait, and by default they begin after two hours.
 */
function copyInto(schema: Sql): string {
  return `set local tcp_keepalives_idle = 30;
    copy ${schema.sql}.batches (hash, bytes) from stdin (format binary)
    where set_config(hash, encode(bytes, 'hex'), true) is null`;
}

function rowsOf(data: readonly Uint8Array[]): Buffer {
  const rows = data.flatMap((bytes, at) => {
    const name = settingOf(at);
    // The number of fields, then each field behind its length.
    const start = Buffer.allocUnsafe(10 + name.length);
    start.writeInt16BE(2);
    start.writeInt32BE(name.length, 2);
    start.write(name, 6, "latin1");
    start.writeInt32BE(bytes.length, 6 + name.length);
    return [start, bytes];
  });
  return Buffer.concat([header, ...rows, trailer]);
}

function queryWithRows(client: Client, text: string, rows: Buffer): Promise<QueryResult> {
  const Query = queryClassOf(client);
  return new Promise((resolve, reject) => {
    const query = new Query(text, (error, results) => (error ? reject(error) : resolve(results)));
    const handleCopyInResponse = (connection: CopyConnection): void => {
      connection.stream.cork();
      connection.sendCopyFromChunk(rows);
      connection.endCopyFrom();
      connection.stream.uncork();
    };
    client.query(Object.assign(query, { handleCopyInResponse }));
  });
}

export function queryClassOf(client: Client): typeof import("pg").Query {
  // Only dial.ts loads the driver, whose class of clients also offers that of queries.
  return (client.constructor as unknown as typeof import("pg")).Query;
}
