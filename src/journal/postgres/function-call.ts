// Calls a function with the protocol's FunctionCall message, which takes one round trip where COPY takes two (send.ts).
//
// The server never logs its arguments, and has no statement to parse or plan. It is a single message and a transaction
// of its own, so a call that is cut short has not begun.
//
// Not every pooler supports it, so it is used only on a connection that has a backend to itself. A pooler must invent
// the process id that it reports at login, because it has no such backend.
//
// The driver does not support the message, so this file uses the driver's internals, and package.json pins its version.
// The alternatives are worse:
//
// - Bound parameters, which are the driver's public API, put every batch and its secrets into the server's log under
//   `log_statement` or `log_min_duration_statement`. Only a superuser may turn that off.
// - With COPY alone, a commit of 400 bytes took 0.9 ms instead of 0.5 ms, on loopback and PostgreSQL 15. A job of five
//   steps took 25% longer, and 30% more of the master's CPU. A remote database adds its latency a second time.

import type { Duplex } from "node:stream";
import type { Client } from "pg";
import { queryClassOf } from "./send.ts";
import { sql, type Sql } from "./sql.ts";

export type Argument = number | string | Uint8Array;
export type Predicate = (values: readonly Argument[]) => Promise<boolean>;

const responseType = "V".charCodeAt(0);
/** The type and the length of a message. */
const headBytes = 5;
const formats = { text: 0, binary: 1 } as const;

/**
 * Returns a function's oid, or undefined if it must be called in a statement. No statement precedes a call, so this
 * sets its timeout for the session.
 */
export async function findFunction(
  client: Client,
  name: Sql,
  timeoutMs: number,
): Promise<number | undefined> {
  const reportedPid = Number(Reflect.get(client, "processID") ?? 0);
  const lookUp = sql`set local statement_timeout = ${timeoutMs};
    select to_regproc(${name.sql})::oid, set_config('statement_timeout', ${String(timeoutMs)}, false)
    where pg_backend_pid() = ${reportedPid}`;
  const results = await client.query<[number | null]>({ text: lookUp.sql, rowMode: "array" });
  return [results].flat().at(-1)?.rows[0]?.[0] ?? undefined;
}

/** Prepares the calls of a function that returns a boolean. Call this at most once per connection. */
export function openPredicate(client: Client, oid: number, name: Sql): Predicate {
  const Query = queryClassOf(client);
  const { stream } = client.connection;
  let result: boolean | undefined;
  divertResponses(stream, (message) => (result = message.at(-1) === 1));
  // Tracers expect a real query. They show its text, which is never sent.
  const text = `select ${name.sql}(...)`;
  return (values) =>
    new Promise<boolean>((resolve, reject) => {
      const message = callMessage(oid, values);
      result = undefined;
      // The result precedes the commit, which may still fail.
      const query = new Query(text, (error) => {
        if (error) reject(error);
        else if (result === undefined) reject(new Error("the function call returned no result"));
        else resolve(result);
      });
      client.query(Object.assign(query, { submit: () => void stream.write(message) }));
    });
}

function callMessage(oid: number, values: readonly Argument[]): Buffer {
  const fields = values.map((one) => (typeof one === "object" ? one : Buffer.from(String(one))));
  // Each field has a format and a length. The rest is the function, two counts, and the format of the result.
  const size = fields.reduce((sum, { length }) => sum + 6 + length, headBytes + 10);
  const message = Buffer.allocUnsafe(size);
  let at = message.writeInt32BE(size - 1, message.write("F"));
  at = message.writeUInt32BE(oid, at);
  at = message.writeInt16BE(values.length, at);
  for (const one of values)
    at = message.writeInt16BE(typeof one === "object" ? formats.binary : formats.text, at);
  at = message.writeInt16BE(fields.length, at);
  for (const field of fields) {
    at = message.writeInt32BE(field.length, at);
    message.set(field, at);
    at += field.length;
  }
  message.writeInt16BE(formats.binary, at);
  return message;
}

/** The driver treats a FunctionCallResponse as an error, so it gets only the other messages. */
export function divertResponses(stream: Duplex, take: (message: Buffer) => void): void {
  const parsers = stream.listeners("data");
  let rest: Buffer = Buffer.alloc(0);
  stream.removeAllListeners("data").on("data", (chunk: Buffer) => {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    while (rest.length >= headBytes) {
      const end = 1 + rest.readUInt32BE(1);
      if (rest.length < end) return;
      const message = rest.subarray(0, end);
      rest = rest.subarray(end);
      if (message[0] === responseType) take(message);
      else for (const parse of parsers) parse(message);
    }
  });
}
