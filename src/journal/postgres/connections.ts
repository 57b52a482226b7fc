// A master's three connections: for appends, for reads and for bulk data. Each is opened by its first call, and
// destroyed by any failure, so that the next call looks up the host again and finds a new primary.

import { randomInt } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { Client } from "pg";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { Rotation } from "../../lib/rotation.ts";
import { JournalHalt } from "../halt.ts";
import type { EngineWarning } from "../journal.ts";
import type { Login, Logins } from "../logins.ts";
import { durably, warnMs, type Database, type Security } from "./database.ts";
import type { Dialed } from "./dial.ts";
import { DatabaseFailure } from "./errors.ts";
import { findFunction, openPredicate, type Predicate } from "./function-call.ts";
import { backoffAdvice, LoginBackoff } from "./login-backoff.ts";
import { dialPrimary } from "./primary.ts";
import { send, type Request } from "./send.ts";
import { schemaNamed, sql, type Sql } from "./sql.ts";
import type { PostgresConfig } from "./url.ts";

const callMs = 5_000;
const bulkCallMs = 30_000;
const warningCharsMax = 300;
const ifServerWarns = "Skein's writes still succeed. See the server's log for details.";

export function connect(logins: Logins<PostgresConfig>, clock: Clock): Database {
  const server = new Server(logins, clock);
  const appends = new Connection(server, clock, callMs);
  const reads = new Connection(server, clock, callMs);
  const bulk = new Connection(server, clock, bulkCallMs);
  // An abandoned write may wait for a standby for hours. This lock keeps more writes from piling up behind it.
  const lock = sql`select ${durably}, pg_advisory_xact_lock(${randomInt(2 ** 47)})`;
  return {
    schema: server.schema,
    schemaName: logins.first.config.schema,
    address: server.address,
    get security() {
      return reads.security;
    },
    get warnings() {
      return [...server.warnings, ...logins.warnings()];
    },
    get connects() {
      return server.connects;
    },
    get loginAdvice() {
      return `${logins.advice} ${backoffAdvice}`;
    },
    trimBound: undefined,
    read: (statement) => reads.call({ opening: reading(callMs), statement }),
    bulk: (statement) => bulk.call({ opening: reading(bulkCallMs), statement }),
    write: (statement) => bulk.call({ opening: writing, statement: sql`${lock}; ${statement}` }),
    append: (statement) => appends.call({ opening: limited(callMs), statement }),
    ...appendCalls(appends, server),
    async [Symbol.asyncDispose]() {
      for (const connection of [appends, reads, bulk]) connection.close();
    },
  };
}

function appendCalls(
  connection: Connection,
  { schema }: Server,
): Pick<Database, "callAppend" | "prepareAppend"> {
  const name = sql`${schema}.append`;
  const direct = new WeakMap<Client, Predicate | undefined>();
  const lookUp = async (client: Client): Promise<void> => {
    const oid = await findFunction(client, name, callMs);
    direct.set(client, oid === undefined ? undefined : openPredicate(client, oid, name));
  };
  return {
    prepareAppend: () =>
      connection.use(async (client) => {
        if (!direct.has(client)) await lookUp(client);
      }),
    callAppend: (values) =>
      connection.use(async (client) => {
        if (!direct.has(client)) await lookUp(client);
        const call = direct.get(client);
        if (call) return call(values);
        // A row without columns is the shortest response, and a call in FROM would take longer to plan and run.
        const statement = sql`select where ${name}(${values})`;
        return (await send(client, schema, { opening: limited(callMs), statement }))?.length === 1;
      }),
  };
}

/** A replica refuses `read write`, so nothing stale is read. The rest overrides the role's defaults. */
function reading(timeoutMs: number): Sql {
  return sql`set transaction isolation level read committed, read write; ${limited(timeoutMs)}`;
}

/** Here `read write` would override the read-only mode with which a provider protects a full disk. */
const writing = sql`set transaction isolation level read committed; ${limited(bulkCallMs)}`;

function limited(timeoutMs: number): Sql {
  return sql`set local statement_timeout = ${timeoutMs}`;
}

/** What the connections share: the credentials, their backoff, and the latest warning. */
class Server {
  readonly address: string;
  readonly schema: Sql;
  connects = 0;
  readonly #logins: Logins<PostgresConfig>;
  readonly #clock: Clock;
  readonly #backoff: LoginBackoff;
  #accepted: Login<PostgresConfig>;
  /** New credentials that the server did not accept yet. They are tried last, so that they do not fail every login. */
  #premature: Login<PostgresConfig> | undefined;
  #warned: { readonly warning: EngineWarning; readonly at: number } | undefined;

  constructor(logins: Logins<PostgresConfig>, clock: Clock) {
    this.address = logins.first.config.address;
    this.schema = schemaNamed(logins.first.config.schema);
    this.#logins = logins;
    this.#clock = clock;
    this.#accepted = logins.first;
    this.#backoff = new LoginBackoff(clock);
  }

  dial(signal: AbortSignal): Promise<Dialed> {
    const fresh = this.#logins.read();
    return this.#backoff.run(fresh, async (onRefusal) => {
      const isPremature = isDeepStrictEqual(fresh, this.#premature);
      const rotation = new Rotation(isPremature ? fresh : this.#accepted);
      const dialed = await rotation.use(
        isPremature ? this.#accepted : fresh,
        ({ config }) => dialPrimary(config, { signal, onRefusal }, this.#clock),
        // A server may reset the connection before its alert about a certificate arrives.
        () => !signal.aborted,
      );
      this.#accepted = rotation.accepted;
      this.#premature = isDeepStrictEqual(fresh, this.#accepted) ? undefined : fresh;
      this.#logins.accepted(this.#accepted);
      this.connects++;
      return dialed;
    });
  }

  warn(what: string, why: string, todo: string): void {
    const text = `${what}: ${why.slice(0, warningCharsMax).replace(/\.$/, "")}.`;
    const warning = { kind: "server_warning", text, todo } as const;
    this.#warned = { warning, at: systemClock.now() };
  }

  get warnings(): EngineWarning[] {
    const last = this.#warned;
    return last && systemClock.now() - last.at < warnMs ? [last.warning] : [];
  }
}

class Connection {
  security: Security = "plain";
  readonly #server: Server;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  #client: Client | undefined;
  #life = new AbortController();
  #last: Promise<unknown> = Promise.resolve();
  /** The latest timeout. It also fails the calls that waited behind it, so that their waits do not add up. */
  #timeout: DatabaseFailure | undefined;
  /** The warning that the current call's commit has not reached a synchronous standby. */
  #unreplicated: string | undefined;
  #closed: JournalHalt | undefined;

  constructor(server: Server, clock: Clock, timeoutMs: number) {
    this.#server = server;
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
  }

  call<Row>(request: Request): Promise<Row[]> {
    // The caller wrote the statement, so it knows the columns.
    return this.use((client) => send(client, this.#server.schema, request) as Promise<Row[]>);
  }

  use<T>(work: (client: Client) => Promise<T>): Promise<T> {
    const before = this.#timeout;
    const run = (): Promise<T> => this.#run(work, before);
    const result = this.#last.then(run, run);
    this.#last = result;
    return result;
  }

  close(): void {
    this.#closed = new JournalHalt("engine_failed", {
      what: `the journal at ${this.#server.address} is closed`,
      why: "its owner closed it",
      todo: "Reopen it",
    });
    // A clean disconnect avoids an error in the server's log. The response is not awaited.
    void this.#client?.end();
    this.#destroy();
  }

  async #run<T>(work: (client: Client) => Promise<T>, before: unknown): Promise<T> {
    this.#checkNotGivenUp(before);
    const cancel = this.#clock.after(this.#timeoutMs, () => {
      const why = `it did not respond within ${this.#timeoutMs / 1000} s`;
      this.#timeout = new DatabaseFailure(this.#server.address, new Error(why));
      this.#destroy();
    });
    try {
      const client = this.#client ?? (await this.#open());
      const result = await work(client);
      if (this.#unreplicated !== undefined) throw new Error(this.#unreplicated);
      return result;
    } catch (error) {
      this.#destroy();
      this.#checkNotGivenUp(before);
      throw new DatabaseFailure(this.#server.address, error);
    } finally {
      cancel();
    }
  }

  #checkNotGivenUp(timeoutBefore: unknown): void {
    if (this.#closed) throw this.#closed;
    if (this.#timeout && this.#timeout !== timeoutBefore) throw this.#timeout;
  }

  async #open(): Promise<Client> {
    const { client, security } = await this.#server.dial(this.#life.signal);
    client.on("notice", ({ code = "", message = code, file }) => {
      if (this.#client !== client || !code.startsWith("01")) return;
      // A cancelled wait for a synchronous standby reports success, with only a warning. That has no code of its
      // own, and its message may be translated. A warning that does not name its source file could be that one.
      if (file === undefined || file === "syncrep.c") this.#unreplicated = message;
      else this.#server.warn(`PostgreSQL at ${this.#server.address} warns`, message, ifServerWarns);
    });
    client.on("error", () => {
      if (this.#client === client) this.#destroy();
    });
    this.#unreplicated = undefined;
    this.security = security;
    return (this.#client = client);
  }

  #destroy(): void {
    this.#client = undefined;
    this.#life.abort();
    this.#life = new AbortController();
  }
}
