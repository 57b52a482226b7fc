/** Starts private PostgreSQL and Redis servers on loopback. Both sync every commit to disk. */
import { execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import pg from "pg";
import { freePorts } from "../../src/lib/port/free-ports.fixture.ts";
import { hasEnded, until } from "../../test/processes/tools.ts";
import { Postgres } from "../../test/tools/postgres.ts";
import { keepChild, makeTemporaryDirectory, stopChild } from "../lib/cleanup.ts";
import type { Database, Setup } from "./system.ts";

export async function startDatabase(open: AsyncDisposableStack): Promise<Database> {
  const settings = { fsync: "on", synchronous_commit: "on", max_connections: "300" };
  const postgres = open.use(await Postgres.start({ settings }));
  return { url: postgres.tcpUrl(), pid: postgres.pid ?? 0 };
}

export function databaseOf({ database }: Setup): Database {
  if (!database) throw new Error("this system needs a database");
  return database;
}

let schemas = 0;

/** New servers on a shared database must not find the jobs of earlier ones. */
export const newSchema = (): string => `jobs_${++schemas}`;

/** Returns a function that counts rows. Its argument is the text after `from`. */
export async function openCounter(open: AsyncDisposableStack, database: Database) {
  const client = await connect(open, database);
  return async (rows: string): Promise<number> =>
    Number((await client.query(`select count(*) from ${rows}`)).rows[0]?.count);
}

/** Returns a function that reads the bytes of the database's tables and indexes, so without the write-ahead log. */
export async function openSizeReader(open: AsyncDisposableStack, database: Database) {
  const client = await connect(open, database);
  return async (): Promise<number> =>
    Number((await client.query("select pg_database_size(current_database()) as n")).rows[0]?.n);
}

async function connect(open: AsyncDisposableStack, { url }: Database): Promise<pg.Client> {
  const client = new pg.Client({ connectionString: url });
  await client.connect();
  open.defer(() => client.end());
  return client;
}

/** With `tls`, it accepts only TLS, and has a self-signed `certificate` for "localhost". */
export async function startRedis(open: AsyncDisposableStack, { tls = false } = {}) {
  const folder = makeTemporaryDirectory("redis");
  const [port = 0] = await freePorts(1);
  const address = { host: "127.0.0.1", port, password: randomUUID() };
  const settings = [
    `bind ${address.host}`,
    ...(tls ? tlsSettings(folder, port) : [`port ${port}`]),
    `requirepass ${address.password}`,
    `dir ${folder}`,
    `save ""`,
    `appendonly yes`,
    `appendfsync always`,
    // Rewriting the log during a round would unfairly slow the peer down.
    `auto-aof-rewrite-percentage 0`,
  ];
  const file = join(folder, "redis.conf");
  writeFileSync(file, settings.join("\n"), { mode: 0o600 });
  const server = spawn("redis-server", [file], { stdio: ["ignore", "pipe", "inherit"] });
  keepChild(server, "SIGKILL");
  open.defer(() => stopChild(server, "SIGKILL"));
  let log = "";
  server.stdout.setEncoding("utf8").on("data", (text: string) => (log += text));
  await until(() => {
    if (hasEnded(server)) throw new Error(`Redis did not start: ${log}`);
    return log.includes("Ready to accept connections");
  });
  return { address, pid: server.pid ?? 0, certificate: join(folder, "redis.crt") };
}

function tlsSettings(folder: string, port: number): string[] {
  const request =
    "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost";
  const files = ["-keyout", "redis.key", "-out", "redis.crt"];
  execFileSync("openssl", [...request.split(" "), ...files], { cwd: folder, stdio: "pipe" });
  return [
    "port 0",
    `tls-port ${port}`,
    "tls-cert-file redis.crt",
    "tls-key-file redis.key",
    "tls-auth-clients no",
  ];
}
