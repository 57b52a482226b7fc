import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { rootCertificates } from "node:tls";
import { inspect } from "node:util";
import { Client, type Query } from "pg";
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { fill, nextBatch, withRetries } from "../../../src/journal/batches.fixture.ts";
import { JournalHalt } from "../../../src/journal/halt.ts";
import {
  emptyHead,
  encodeBatch,
  EngineUnavailable,
  openJournal,
} from "../../../src/journal/index.ts";
import { openPostgresJournal, withPostgres } from "../../../src/journal/postgres.ts";
import { databaseOf } from "../../../src/journal/postgres/database.ts";
import { OutboxTable } from "../../../src/journal/postgres/outbox.ts";
import { partsStore } from "../../../src/journal/postgres/parts.ts";
import { poll } from "../../../src/journal/postgres/polls.ts";
import { sql } from "../../../src/journal/postgres/sql.ts";
import { HandClock } from "../../../src/lib/hand-clock.fixture.ts";
import { objectStoreCases } from "../../../src/lib/objects/conformance.fixture.ts";
import { hasPgBouncer, startPgBouncer, type PgBouncer } from "../../tools/pgbouncer.ts";
import { hasPostgres, Postgres, postgresPassword } from "../../tools/postgres.ts";
import { until } from "../tools.ts";
import { appendRelay } from "./append-relay.ts";

const mib = 1024 * 1024;
let postgres: Postgres;
let pooler: PgBouncer;
let schemas = 0;

/** Its calls time out only when the test moves the clock. */
async function opened({ port = postgres.port, schema = `own_${++schemas}` } = {}) {
  const [url, clock] = [postgres.journalUrl({ schema, port }), new HandClock()];
  const journal = await openJournal(`${url}&sslmode=disable`, { clock });
  onTestFinished(async () => await journal[Symbol.asyncDispose]());
  const database = databaseOf(journal) ?? expect.unreachable();
  return { journal, database, store: partsStore(database), clock, schema, url };
}

/** Starts an append, which the relay holds back. */
async function heldAppend(port: number) {
  const relay = await appendRelay(port);
  onTestFinished(() => relay[Symbol.dispose]());
  const { journal, clock, schema } = await opened({ port: relay.port });
  const { journal: other } = await opened({ port, schema });
  const [batch, next] = [nextBatch(journal, emptyHead), relay.holdNext()];
  const result = journal.append(0, batch);
  const timeOut = async () => {
    clock.pass(5_000);
    expect(await result).toMatchObject({ kind: "unknown" });
  };
  return { journal, other, batch, schema, result, timeOut, held: await next };
}

async function session(statement: string): Promise<Client> {
  const client = new Client(postgres.tcpUrl());
  await client.connect();
  onTestFinished(() => client.end());
  await client.query(statement);
  return client;
}

function untilWaiting(event: string, action = "pid"): Promise<void> {
  const select = `select ${action} from pg_stat_activity where wait_event = '${event}'`;
  return until(async () => (await postgres.query(select)).length > 0);
}

async function refusalOf(url: string): Promise<string> {
  const error: unknown = await openJournal(url).then(
    () => "opened",
    (thrown: unknown) => thrown,
  );
  expect(inspect(error)).not.toContain(postgresPassword);
  return String(error);
}

function protectionOf(query: string, host = "localhost", port = postgres.port): Promise<string> {
  return withPostgres(
    `${postgres.tcpUrl(port).replace("127.0.0.1", host)}?${query}`,
    async (database) => {
      const select = sql`select ssl from pg_stat_ssl where pid = pg_backend_pid()`;
      const [row] = await database.read<{ ssl: boolean }>(select);
      return `${row?.ssl ? "TLS" : "no TLS"}, ${database.security}`;
    },
  ).catch(String);
}

/** Passes each query of the driver to `change` first, as a tracer does. */
function interceptQueries(change: (query: unknown) => void): void {
  const original: unknown = Reflect.get(Client.prototype, "query");
  if (typeof original !== "function") throw new TypeError("the driver has no query method");
  Reflect.set(Client.prototype, "query", function (this: Client, ...args: unknown[]): unknown {
    change(args[0]);
    return Reflect.apply(original, this, args);
  });
  onTestFinished(() => void Reflect.set(Client.prototype, "query", original));
}

function isFunctionCall(query: unknown): query is Query {
  return query instanceof Object && Object.hasOwn(query, "submit");
}

/** A journal with a role of its own, whose password is in `file`. */
async function withOwnRole() {
  const [role, clock, file] = [`own_${++schemas}`, new HandClock(), { password: "first" }];
  await postgres.query(
    `create role ${role} login password 'first'; create schema authorization ${role}`,
  );
  const read = () =>
    postgres.journalUrl({ schema: role }).replace(/\/\/.*@/, `//${role}:${file.password}@`);
  const urlSource = { name: "FILE", read, accepted() {} };
  const journal = await openPostgresJournal({ url: read(), urlSource, clock });
  onTestFinished(async () => await journal[Symbol.asyncDispose]());
  const database = databaseOf(journal) ?? expect.unreachable();
  const one = sql`select 1`;
  return {
    clock,
    file,
    /** Uses all three connections at the same time, and returns how many of them work. */
    async useAll() {
      const calls = [database.read(one), database.bulk(one), database.append(one)];
      return (await Promise.allSettled(calls)).filter((call) => call.status === "fulfilled").length;
    },
    async alter(how: string) {
      await postgres.query(`alter role ${role} ${how}`);
      await postgres.query(
        `select pg_terminate_backend(pid, 5000) from pg_stat_activity where usename = '${role}'`,
      );
    },
    refusals: () => postgres.log.match(new RegExp(`FATAL.*"${role}"`, "g"))?.length ?? 0,
  };
}

describe.skipIf(!hasPostgres() || !hasPgBouncer())("needs PostgreSQL and PgBouncer", () => {
  beforeAll(async () => {
    // An application may have chosen these defaults. The first hides the warning of a cancelled commit.
    const settings = {
      client_min_messages: "error",
      default_transaction_isolation: "repeatable read",
    };
    postgres = await Postgres.start({ tls: true, settings });
    pooler = await startPgBouncer(postgres);
  });
  afterEach(() => void vi.unstubAllEnvs());
  afterAll(async () => {
    await pooler[Symbol.asyncDispose]();
    await postgres[Symbol.asyncDispose]();
  });

  describe.each(["directly", "through PgBouncer"])("an append %s", (way) => {
    const port = () => (way === "directly" ? postgres.port : pooler.port);

    test("that comes late, and twice, after its resend is stored once", async () => {
      const { journal, batch, held, timeOut } = await heldAppend(port());
      await timeOut();
      expect(await journal.read(1)).toBeUndefined();
      expect(await journal.append(0, batch)).toEqual({ kind: "appended" });
      await held.deliver();
      await held.deliver();
      expect(await journal.readAfter(0)).toMatchObject([{ hash: batch.hash }]);
    });

    test("whose response is lost is found behind a barrier, also by a read that began earlier", async () => {
      const { journal, batch, held, timeOut, schema } = await heldAppend(port());
      await held.deliver();
      const read = journal.readAfter(0);
      await journal.head();
      await timeOut();
      expect(await read).toMatchObject([{ hash: batch.hash }]);
      expect(await postgres.query(`select barrier from ${schema}.cluster`)).toEqual(["1"]);
      expect(await journal.append(0, batch)).toEqual({ kind: "conflict" });
    });

    test("sends its data only when the server asks for it, as does every other write", async () => {
      using relay = await appendRelay(port());
      const { journal, store, schema } = await opened({ port: relay.port });
      const { head } = await fill(journal, { count: 3 });
      const bytes = randomBytes(mib + 1);
      await Promise.all([store.put("a", { size: bytes.length, chunks: [bytes] }), journal.trim(2)]);
      // The server now refuses the COPY, so it never asks.
      await postgres.query(`alter table ${schema}.batches rename to away`);
      const batch = nextBatch(journal, head);
      expect(await journal.append(3, batch)).toMatchObject({ kind: "unknown" });
      await postgres.query(`alter table ${schema}.away rename to batches`);
      expect(await journal.append(3, batch)).toEqual({ kind: "appended" });
      expect(relay.outOfTurn).toEqual([]);
    });

    test("is a function call only if the backend is its own, and leaves no setting on a shared one", async () => {
      using relay = await appendRelay(port());
      const { journal, database } = await opened({ port: relay.port });
      const { head } = await fill(journal, { count: 1 });
      relay.sent.length = 0;
      expect(await journal.append(1, nextBatch(journal, head))).toEqual({ kind: "appended" });
      expect(relay.sent.join("")).toBe(way === "directly" ? "F" : "Qdc");
      expect(await database.append(sql`commit; show statement_timeout`)).toEqual([
        { statement_timeout: way === "directly" ? "5s" : "0" },
      ]);
    });

    test("leaves none of its bytes in the server's log, even if it fails", async () => {
      const { journal, schema } = await opened({ port: port() });
      for (const setting of ["log_statement = 'all'", "log_min_duration_statement = 0"])
        await postgres.query(`alter system set ${setting}`);
      onTestFinished(async () => {
        await postgres.query("alter system reset all");
        await postgres.query("select pg_reload_conf()");
      });
      await postgres.query("select pg_reload_conf()");
      const bytes = Buffer.from("hunter2".repeat(20));
      const rest = { journalId: journal.journalId, format: 1, time: 0, wall: 0, bytes };
      const first = encodeBatch({ ...nextBatch(journal, emptyHead), ...rest });
      expect(await journal.append(0, first)).toEqual({ kind: "appended" });
      const second = encodeBatch({ ...nextBatch(journal, await journal.head()), ...rest });
      await postgres.query(`alter table ${schema}.batches rename to away`);
      expect(await journal.append(1, second)).toMatchObject({ kind: "unknown" });
      await until(() => postgres.log.includes(`"${schema}.batches" does not exist`));
      expect(postgres.log).toContain("duration:");
      // The encoding in base64 depends on the offset.
      for (const part of [0, 1, 2].map((at) => bytes.subarray(at, at + 9)))
        for (const encoding of ["utf8", "hex", "base64"] as const)
          expect(postgres.log).not.toContain(part.toString(encoding));
    });

    test("whose commit fails is not acknowledged", async () => {
      const { journal, schema } = await opened({ port: port() });
      await postgres.query(
        `alter table ${schema}.batches add foreign key (total) references ${schema}.batches initially deferred`,
      );
      expect((await fill(journal, { count: 1 })).result).toMatchObject({ kind: "unknown" });
      expect(await journal.head()).toEqual(emptyHead);
    });

    test.for(["before", "within", "after"])(
      "whose connection is cut %s its data is unknown, and stored once with its resend",
      async (when) => {
        const { journal, batch, held, result } = await heldAppend(port());
        if (when === "within") held.cutShort();
        if (when === "after") await held.deliver();
        held.cut();
        expect(await result).toMatchObject({ kind: "unknown" });
        const kind = when === "after" ? "conflict" : "appended";
        expect(await journal.append(0, batch)).toEqual({ kind });
        expect(await journal.readAfter(0)).toMatchObject([{ hash: batch.hash }]);
      },
    );

    test("that is cut short blocks neither another writer nor a trim", async () => {
      const { other, held, timeOut } = await heldAppend(port());
      held.cutShort();
      await timeOut();
      expect((await fill(other, { count: 2 })).head.index).toBe(2);
      await other.trim(2);
    });

    test("that comes during or after a trim does not land in the empty slot", async () => {
      const { other, held, timeOut, schema } = await heldAppend(port());
      await timeOut();
      await fill(other, { count: 3 });
      const trim = await session(
        `begin isolation level read committed; delete from ${schema}.batches where index < 3`,
      );
      const delivered = held.deliver();
      await Promise.race([untilWaiting("transactionid"), delivered]);
      await trim.query("commit");
      await delivered;
      await held.deliver();
      expect(await postgres.query(`select index from ${schema}.batches`)).toEqual(["3"]);
    });
  });

  test("an append uses the connection that was prepared for it, and a failed preparation does not fail it", async () => {
    const { journal, database } = await opened();
    const before = database.connects;
    journal.prepareAppend?.();
    await until(() => database.connects === before + 1);
    const first = nextBatch(journal, emptyHead);
    expect(await journal.append(0, first)).toEqual({ kind: "appended" });
    expect(database.connects).toBe(before + 1);

    const { journal: other } = await opened({ schema: database.schemaName });
    const second = nextBatch(other, await other.head());
    let queries = 0;
    interceptQueries(() => {
      if (++queries === 1) throw new Error("the connection was reset");
    });
    other.prepareAppend?.();
    expect(await other.append(1, second)).toEqual({ kind: "appended" });
  });

  test("a tracer finds a callback in every function call", async () => {
    const callbacks: string[] = [];
    interceptQueries((query) => {
      if (isFunctionCall(query)) callbacks.push(typeof Reflect.get(query, "callback"));
    });
    expect((await fill((await opened()).journal, { count: 2 })).head.index).toBe(2);
    expect(callbacks).toEqual(["function", "function"]);
  });

  test.for([
    ["password 'second'", "password 'first'", 5],
    // The server refuses each of these logins twice: with and without TLS.
    ["nologin", "login", 4],
  ] as const)("after `%s`, few logins fail until `%s`", async ([change, repair, count]) => {
    const { clock, alter, useAll, refusals } = await withOwnRole();
    await alter(change);
    for (let second = 0; second < 149; second++, clock.pass(1_000)) expect(await useAll()).toBe(0);
    await alter(repair);
    await expect.poll(refusals).toBe(count);
    clock.pass(5_000);
    expect(await useAll()).toBe(3);
  });

  test("a password that is ahead of the server fails one login, and is used once the old one fails", async () => {
    const { file, alter, useAll, refusals } = await withOwnRole();
    file.password = "second";
    for (let round = 0; round < 3; round++) {
      await alter("login");
      await expect.poll(useAll).toBe(3);
    }
    await expect.poll(refusals).toBe(1);
    await alter("password 'second'");
    await expect.poll(useAll).toBe(3);
  });

  test("of several hosts, the one that accepts writes is used, also after a failover", async () => {
    await using primary = await Postgres.start();
    await using standby = await primary.synchronousStandby();
    const silent = createServer((socket) => socket.on("error", () => {}).resume());
    await once(silent.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void silent.close());
    const { port } = silent.address() as AddressInfo; // It listens on TCP.
    const hosts = [port, standby.port, primary.port].map((one) => `127.0.0.1:${one}`);
    const url = primary.journalUrl().replace(/@.*\//, `@${hosts.join()}/`);
    expect(await refusalOf(url.replace("@", "x@"))).toMatch(/Halt.*Check the user/);
    await using journal = await openJournal(url);
    const { head } = await fill(journal, { count: 1 });
    await primary.crash();
    expect(await refusalOf(url.replace(`${hosts[0]},`, ""))).toMatch(
      /^EngineUnavailable.*ECONNREFUSED/,
    );
    await standby.promote();
    expect(await withRetries(() => journal.head())).toEqual(head);
    expect((await fill(journal, { count: 1 })).head.index).toBe(2);
  });

  test("appends beside a long transaction leave no dead rows, and read as few pages as before", async () => {
    const { journal, database, schema } = await opened();
    await postgres.query(`analyze ${schema}.batches`);
    await session(`begin; select txid_current() from ${schema}.batches`);
    const pagesAfter = async (count: number) => {
      const { index, hash } = (await fill(journal, { count, size: 1_000 })).head;
      const plan = await database.append(sql`explain (analyze, buffers)
        select ${database.schema}.append(${index}, ${hash}, 1, ${hash}, '', '')`);
      return Number(/hit=(\d+)/.exec(JSON.stringify(plan))?.[1]);
    };
    const before = await pagesAfter(10);
    expect(await pagesAfter(400)).toBeLessThan(before + 15);
    expect(await postgres.query(`select ctid from ${schema}.cluster`)).toEqual(["(0,1)"]);
  });

  test("a second at rest takes five calls and under 520 bytes from the server, also through PgBouncer", async () => {
    using relay = await appendRelay(pooler.port);
    const { journal: leader, database, schema } = await opened({ port: relay.port });
    const { journal: standby } = await opened({ port: relay.port, schema });
    const outbox = new OutboxTable(database);
    let head = emptyHead;
    const second = async () => {
      for (let renewals = 0; renewals < 2; renewals++) {
        const batch = nextBatch(leader, head, 5);
        await leader.append(head.index, batch);
        expect(await standby.readAfter(head.index)).toMatchObject([{ hash: batch.hash }]);
        expect(standby.highestHead).toBe(batch.index);
        head = batch;
      }
      expect(await outbox.hasRows()).toBe(false);
    };
    await second();
    Object.assign(relay.traffic, { calls: 0, bytes: 0 });
    await second();
    expect(relay.traffic.calls).toBe(5);
    expect(relay.traffic.bytes).toBeLessThan(520);
  });

  test("the polls of one tick share a call, and one that is blocked delays no other", async () => {
    using relay = await appendRelay(postgres.port);
    const { database, schema } = await opened({ port: relay.port });
    const outbox = new OutboxTable(database);
    const both = () => [poll(database, "read", sql`select 1::bigint as n`), outbox.hasRows()];
    await Promise.all(both());
    relay.traffic.calls = 0;
    expect(await Promise.all(both())).toEqual([[{ n: 1 }], false]);
    expect(relay.traffic.calls).toBe(1);
    const locker = await session(`begin; lock table ${schema}.outbox`);
    const [other, blocked] = both();
    expect(await other).toEqual([{ n: 1 }]);
    await locker.query("commit");
    expect(await blocked).toBe(false);
  });

  test("a reader that expects a renewal still finds more batches, a trim and a lost batch", async () => {
    const { journal, schema } = await opened();
    const { journal: reader } = await opened({ schema });
    const indexesAfter = async (index: number) =>
      (await reader.readAfter(index)).map((batch) => batch.index);
    await fill(journal, { count: 1, size: 5 });
    expect([await indexesAfter(0), await indexesAfter(1)]).toEqual([[1], []]);
    await fill(journal, { count: 2, size: 5 });
    expect([await indexesAfter(1), await indexesAfter(2)]).toEqual([[2, 3], [3]]);
    await fill(journal, { count: 3, size: 5 });
    await journal.trim(6);
    await expect(reader.readAfter(3)).rejects.toMatchObject({ kind: "trimmed" });
    expect(await indexesAfter(5)).toEqual([6]);
    await postgres.query(`delete from ${schema}.batches where index = 6`);
    await expect(reader.readAfter(6)).rejects.toThrow(JournalHalt);
  });

  test("a trim goes in slices, and stops at its bound", async () => {
    const { journal, database, schema } = await opened();
    await postgres.query(
      `insert into ${schema}.batches select n, 1, n, '', '', 'x' from generate_series(1, 3000) n`,
    );
    for (const bound of [null, 2_500]) {
      database.trimBound = sql`${bound}::bigint`;
      await journal.trim(2_900);
      expect(await journal.trimmed()).toBe(bound ?? 0);
      expect(await journal.usage()).toMatchObject({ bytes: 3_000 - (bound ?? 0) });
    }
    expect(await postgres.query(`select count(*) from ${schema}.batches`)).toEqual(["500"]);
  });

  test("masters that start together on an empty database share one journal", async () => {
    const all = await Promise.all([1, 2, 3, 4].map(() => opened({ schema: "together" })));
    expect(new Set(all.map(({ journal }) => journal.journalId)).size).toBe(1);
  });

  test("any text comes back as it was sent, and no error quotes it", async () => {
    const { database } = await opened();
    const text = `it's $$ $1 \\ "ä" --`;
    expect(await database.read(sql`select ${text} as text, 1-${-1} as n`)).toEqual([
      { text, n: 2 },
    ]);
    await expect(database.read(sql`select ${text}::int`)).rejects.toThrow(/error 22P02$/);
  });

  test("a timeout also ends the calls that wait behind it, and the next call connects again", async () => {
    const { journal, database, clock } = await opened();
    const calls = Promise.allSettled([database.read(sql`select pg_sleep(60)`), journal.head()]);
    await untilWaiting("PgSleep");
    clock.pass(5_000);
    expect(await calls).toMatchObject([{ status: "rejected" }, { status: "rejected" }]);
    expect(await journal.head()).toEqual(emptyHead);
  });

  describe("the table of objects", () => {
    const bytes = randomBytes(3 * mib);
    const body = { size: bytes.length, chunks: [bytes] };

    objectStoreCases(async () => (await opened()).store);

    test("lets a small object pass a large one, which cannot be read until it is whole", async () => {
      const { store } = await opened();
      const large = store.put("large", body);
      await store.put("small", { size: 1, chunks: [Buffer.of(1)] });
      expect(await store.get("large")).toBeUndefined();
      await large;
      expect(await store.get("large")).toBeDefined();
    });

    test("fails a read or a write whose parts vanish under it", async () => {
      const { store } = await opened();
      await store.put("a", body);
      const read = (await store.get("a")) ?? expect.unreachable();
      async function* chunks() {
        yield bytes;
        await store.delete(["a", "b"]);
      }
      await expect(store.put("b", { ...body, chunks: chunks() })).rejects.toThrow(
        "is missing from",
      );
      await expect(buffer(read)).rejects.toThrow("is missing from");
    });

    test("lists and deletes more than one call can hold", async () => {
      const { store, schema } = await opened();
      await postgres.query(
        `insert into ${schema}.parts select 'k' || n / 2, n % 2, 2, 'x' from generate_series(0, 2199) n`,
      );
      const keys = [];
      for await (const { key } of store.list("k")) keys.push(key);
      expect(keys).toHaveLength(1_100);
      await store.delete(keys);
      expect(await postgres.query(`select count(*) from ${schema}.parts`)).toEqual(["0"]);
    });
  });

  test("sslmode means what it means to libpq", async () => {
    const root = `sslrootcert=${postgres.certificate}`;
    expect(await protectionOf("sslmode=disable")).toBe("no TLS, local");
    expect(await protectionOf("sslmode=allow")).toBe("no TLS, local");
    expect(await protectionOf("")).toBe("TLS, local");
    expect(await protectionOf("sslmode=require", "[::ffff:127.0.0.1]")).toBe("TLS, unverified");
    expect(await protectionOf("sslmode=disable", "[::ffff:127.0.0.1]")).toBe("no TLS, plain");
    expect(await protectionOf(`sslmode=require&host=${postgres.folder}`)).toBe("no TLS, local");
    expect(await protectionOf(`sslmode=verify-ca&${root}`, "127.0.0.1")).toBe("TLS, verified");
    expect(await protectionOf(`sslmode=verify-full&${root}`)).toBe("TLS, verified");
    expect(await protectionOf(`sslmode=verify-full&${root}`, "127.0.0.1")).toMatch(
      /Halt.*host name/s,
    );
    expect(await protectionOf("sslmode=verify-full")).toMatch(/Halt.*SKEIN_JOURNAL_CA/);
    expect(await protectionOf("sslmode=require", "localhost", pooler.port)).toMatch(
      /Halt.*`sslmode`/,
    );
    expect(await protectionOf("ssl=no-verify&max=10&timezone=UTC")).toBe("TLS, local");
    expect(await protectionOf("channel_binding=require")).toBe("TLS, verified");
    expect(await protectionOf("channel_binding=require&sslmode=disable")).toMatch(
      /Halt.*channel binding/,
    );
  });

  test("PGSSLMODE can make the connection stricter, but not weaker", async () => {
    vi.stubEnv("PGSSLMODE", "verify-full");
    expect(await protectionOf("")).toMatch(/Halt.*SKEIN_JOURNAL_CA/);
    vi.stubEnv("PGSSLMODE", "disable");
    expect(await protectionOf("")).toBe("TLS, local");
  });

  test("hostaddr and require_auth mean what they mean to libpq", async () => {
    const checked = `sslmode=verify-full&sslrootcert=${postgres.certificate}&hostaddr=127.0.0.1`;
    expect(await protectionOf(checked)).toBe("TLS, verified");
    expect(await protectionOf(checked, "other.invalid")).toMatch(/Halt.*host name/s);
    expect(await protectionOf("require_auth=scram-sha-256")).toBe("TLS, local");
    expect(await protectionOf("require_auth=md5")).toMatch(/Halt.*"scram-sha-256"/);
    expect(await protectionOf(`require_auth=!none&host=${postgres.folder}`)).toMatch(
      /Halt.*"none"/,
    );
  });

  test("a root certificate from the environment is checked", async () => {
    vi.stubEnv(
      "SKEIN_JOURNAL_CA",
      readFileSync(postgres.certificate, "utf8").replaceAll("\n", "\\n"),
    );
    expect(await protectionOf("sslmode=require")).toBe("TLS, verified");
    vi.stubEnv("SKEIN_JOURNAL_CA", rootCertificates[0]);
    expect(await protectionOf("")).toMatch(/Halt.*SKEIN_JOURNAL_CA/);
    vi.stubEnv("SKEIN_JOURNAL_CA_FILE", postgres.certificate);
    expect(await protectionOf("")).toMatch(/Halt.*Unset one/);
    vi.stubEnv("SKEIN_JOURNAL_CA", "");
    expect(await protectionOf("sslmode=verify-full")).toBe("TLS, verified");
  });

  test("a client certificate replaces the password, and a bad one is refused with the remedy", async () => {
    const { folder, port } = postgres;
    for (const name of ["own", "stranger"]) {
      const key = `-newkey ec -pkeyopt ec_paramgen_curve:P-256 -passout pass:${postgresPassword}`;
      const args = `req -x509 ${key} -subj /CN=bo/O=${name} -keyout ${name}.key -out ${name}.crt`;
      execFileSync("openssl", args.split(" "), { cwd: folder, stdio: "pipe" });
    }
    const [rules = ""] = await postgres.query("show hba_file");
    const forBo = "hostssl all bo 127.0.0.1/32 cert\nhost all bo all reject\n";
    writeFileSync(rules, forBo + readFileSync(rules, "utf8"));
    await postgres.query("create role bo login; create schema bos authorization bo");
    await postgres.set("ssl_ca_file", `${folder}/own.crt`);
    const bare = `postgres://bo@localhost:${port}/postgres?skein_schema=bos`;
    const files = (cert: string, key = cert, password = postgresPassword) =>
      `&sslcert=${folder}/${cert}.crt&sslkey=${folder}/${key}.key&sslpassword=${password}`;
    for (const url of [`${bare}&sslmode=verify-full&sslrootcert=${postgres.certificate}`, bare]) {
      await using journal = await openJournal(url + files("own"));
      const { index } = await journal.head();
      expect((await fill(journal, { count: 1 })).head.index).toBe(index + 1);
      // The server's reset may overtake its alert. A master then tries again too.
      for (const bad of ["", files("stranger"), files("own", "stranger"), files("own", "own", "x")])
        await expect.poll(() => refusalOf(url + bad)).toMatch(/Halt.*`sslcert` and `sslkey`/s);
    }

    // A rotation replaces the files one at a time, and the server may trust the new pair only later.
    const replace = (file: string) =>
      copyFileSync(`${folder}/stranger.${file}`, `${folder}/rotated.${file}`);
    for (const file of ["crt", "key"])
      copyFileSync(`${folder}/own.${file}`, `${folder}/rotated.${file}`);
    await using rotating = await openJournal(bare + files("rotated"));
    for (const step of [
      async () => writeFileSync(`${folder}/rotated.key`, ""),
      async () => replace("key"),
      async () => replace("crt"),
      () => postgres.set("ssl_ca_file", `${folder}/stranger.crt`),
    ]) {
      await step();
      await postgres.query(
        "select pg_terminate_backend(pid, 5000) from pg_stat_activity where usename = 'bo'",
      );
      await expect.poll(() => rotating.head()).toBeDefined();
    }
  });

  test("a wrong or missing password, and a missing database, are refused with the remedy", async () => {
    for (const url of [postgres.tcpUrl(), postgres.tcpUrl(pooler.port)]) {
      expect(await refusalOf(url.replace("@", "x@"))).toMatch(
        /Halt.*Check the user and the password/,
      );
      expect(await refusalOf(url.replace(postgresPassword, ""))).toMatch(
        /Halt.*Check the user and the password/,
      );
      expect(await refusalOf(`${url}_absent`)).toMatch(/Halt.*Create the database/);
    }
  });

  test.for<[string, RegExp]>([
    [
      "drop schema S cascade; create schema S; create table S.cluster (n int)",
      /Halt.*other objects.*skein_schema/,
    ],
    ["update S.cluster set layout = 99", /Halt.*layout 99.*Upgrade Skein/],
    ["alter table S.parts set unlogged", /Halt.*parts SET LOGGED/],
  ])("after `%s`, the schema is refused with the remedy", async ([change, remedy]) => {
    const { url, schema } = await opened();
    await postgres.query(change.replaceAll("S", schema));
    expect(await refusalOf(url)).toMatch(remedy);
  });

  test("a role needs no more than a schema of its own, and is told when it lacks a right", async () => {
    await postgres.query(`create role ana login password '${postgresPassword}'`);
    const url = postgres.journalUrl({ schema: "anas" }).replace("test:", "ana:");
    expect(await refusalOf(url)).toMatch(/Halt.*GRANT CREATE/);
    expect(await refusalOf((await opened()).url.replace("test:", "ana:"))).toMatch(
      /Halt.*role that owns/,
    );
    await postgres.query("create schema anas authorization ana");
    await using journal = await openJournal(url);
    expect((await fill(journal, { count: 1 })).head.index).toBe(1);
    await postgres.query("revoke insert on anas.batches from ana");
    expect((await fill(journal)).result).toMatchObject({ kind: "refused", code: "forbidden" });
  });

  test("the error of a full disk refuses an append", async () => {
    const { journal, schema } = await opened();
    await postgres.query(`create function no_room() returns trigger language plpgsql as 'begin raise disk_full; end';
      create trigger no_room before insert on ${schema}.batches execute function no_room()`);
    expect((await fill(journal)).result).toMatchObject({ kind: "refused", code: "no_space" });
  });

  test("fsync=off is refused, unless the URL trusts it or the server is Neon", async () => {
    await postgres.set("fsync", "off");
    onTestFinished(() => postgres.set("fsync", "on"));
    const url = postgres.journalUrl();
    expect(await refusalOf(url)).toMatch(/Halt.*fsync=off.*durability=trust/);
    await using trusted = await openJournal(`${url}&durability=trust`);
    expect(trusted.notes).toHaveLength(1);
    await using neon = await openJournal(`${url}&options=-cneon.timeline_id=7`);
    expect(neon.notes).toEqual([]);
  });

  test("a journal is unavailable while the server is down, and whole after its crash", async () => {
    const { journal, url } = await opened();
    const { head } = await fill(journal, { count: 20 });
    await postgres.crash();
    expect(await journal.append(20, nextBatch(journal, head))).toMatchObject({ kind: "unknown" });
    expect(await refusalOf(url)).toMatch(/^EngineUnavailable/);
    await postgres.restart();
    expect(await withRetries(() => journal.head())).toEqual(head);
    expect((await fill(journal, { count: 1 })).head.index).toBe(21);
  });

  test("a replica is not used, and nothing counts as stored until the synchronous standby has it", async () => {
    const { journal, store, schema } = await opened();
    const { journal: candidate } = await opened({ schema });
    const standby = await postgres.synchronousStandby();
    onTestFinished(() => standby[Symbol.asyncDispose]());
    onTestFinished(() => postgres.set("synchronous_standby_names", ""));
    expect(await refusalOf(standby.journalUrl({ schema }))).toMatch(
      /^EngineUnavailable.*point to the primary/,
    );
    await standby.stop();
    const cancelled = async (call: Promise<unknown>) => {
      const outcome = call.catch((error: unknown) => error);
      await untilWaiting("SyncRep", "pg_cancel_backend(pid)");
      return await outcome;
    };
    const batch = nextBatch(journal, emptyHead);
    expect(await cancelled(journal.append(0, batch))).toMatchObject({ kind: "unknown" });
    expect(await cancelled(journal.read(1))).toBeInstanceOf(EngineUnavailable);
    expect(await cancelled(journal.readAfter(0))).toBeInstanceOf(EngineUnavailable);
    expect(await cancelled(fill(candidate))).toMatchObject({ result: { kind: "unknown" } });
    expect(await cancelled(store.put("a", { size: 0, chunks: [] }))).toMatchObject({
      kind: "away",
    });
    await standby.restart();
    expect(await journal.read(1)).toMatchObject({ hash: batch.hash });
    await standby.promote();
    await using promoted = await openJournal(standby.journalUrl({ schema }));
    expect(await promoted.read(1)).toMatchObject({ hash: batch.hash });
  });
});
