/** PgBouncer in transaction mode on loopback, in front of a test's PostgreSQL. */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { freePorts } from "../../src/lib/port/free-ports.fixture.ts";
import { endProcess, hasEnded, until } from "../processes/tools.ts";
import { nobody, postgresPassword, type Postgres } from "./postgres.ts";
import { skipBecause } from "./skips.ts";

function findProgram(): string | undefined {
  return [...(process.env["PATH"] ?? "").split(delimiter), "/usr/sbin"]
    .map((folder) => join(folder, "pgbouncer"))
    .find((file) => existsSync(file));
}

export function hasPgBouncer(): boolean {
  return findProgram() !== undefined || skipBecause("PgBouncer is not installed");
}

/** Pass its `port` to `Postgres.journalUrl`. */
export interface PgBouncer extends AsyncDisposable {
  readonly port: number;
}

/** It admits only `user`, and also listens on a socket in the server's folder. */
export async function startPgBouncer(postgres: Postgres, user = "test"): Promise<PgBouncer> {
  const [port = 0] = await freePorts(1);
  const users = join(postgres.folder, "pgbouncer-users");
  const file = join(postgres.folder, `pgbouncer-${port}.ini`);
  await writeFile(users, `"${user}" "${postgresPassword}"\n`);
  // With round robin, state that a call leaves on a connection is soon missed.
  const settings = `[databases]
* = host=127.0.0.1 port=${postgres.port}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = ${port}
unix_socket_dir = ${postgres.folder}
auth_type = scram-sha-256
auth_file = ${users}
pool_mode = transaction
server_round_robin = 1
server_login_retry = 1
`;
  await writeFile(file, settings);
  const child = spawn(findProgram() ?? "pgbouncer", [file], { ...nobody, cwd: postgres.folder });
  let log = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (log += text));
  await until(() => {
    if (hasEnded(child)) throw new Error(`PgBouncer did not start: ${log}`);
    return log.includes("process up");
  });
  return { port, [Symbol.asyncDispose]: () => endProcess(child, "SIGKILL") };
}
