/** A PostgreSQL server of a test's own, which listens only on a socket in its temporary folder. */
import { execFile, spawn, type ChildProcess } from "node:child_process";
import { existsSync, readdirSync, realpathSync } from "node:fs";
import { chown, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { promisify } from "node:util";
import { endProcess, hasEnded, until } from "../processes/tools.ts";
import { unlessCi } from "./frameworks.ts";

const run = promisify(execFile);
/** PostgreSQL refuses to run as root. */
const nobody = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined;

/** Debian keeps the server's programs out of PATH. */
function findPrograms(): string | undefined {
  const debian = "/usr/lib/postgresql";
  const versions = existsSync(debian) ? readdirSync(debian) : [];
  const folders = versions.map((version) => join(debian, version, "bin"));
  const initdb = [...(process.env["PATH"] ?? "").split(delimiter), ...folders]
    .map((folder) => join(folder, "initdb"))
    .find((file) => existsSync(file));
  return initdb && dirname(realpathSync(initdb));
}

export function hasPostgres(): boolean {
  return findPrograms() !== undefined || unlessCi("PostgreSQL is not installed");
}

export class Postgres implements AsyncDisposable {
  readonly #programs = findPrograms() ?? "";
  readonly #folder: string;
  #server: ChildProcess | undefined;

  private constructor(folder: string) {
    this.#folder = folder;
  }

  static async start(): Promise<Postgres> {
    const postgres = new Postgres(await mkdtemp(join(tmpdir(), "skein-postgres-")));
    try {
      await postgres.#start();
      return postgres;
    } catch (error) {
      await postgres[Symbol.asyncDispose]();
      throw error;
    }
  }

  get url(): string {
    return `postgres://test@/postgres?host=${this.#folder}`;
  }

  /** Returns one line for each row, with "|" between its columns. */
  async query(sql: string): Promise<string[]> {
    const { stdout } = await run(join(this.#programs, "psql"), [this.url, "-qAtXc", sql]);
    return stdout.split("\n").filter(Boolean);
  }

  async #start(): Promise<void> {
    const data = join(this.#folder, "data");
    const options = { ...nobody, cwd: this.#folder };
    if (nobody) await chown(this.#folder, nobody.uid, nobody.gid);
    const settings = ["-U", "test", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync"];
    await run(join(this.#programs, "initdb"), ["-D", data, ...settings], options);
    const args = ["-D", data, "-k", this.#folder, "-h", ""];
    const server = spawn(join(this.#programs, "postgres"), args, options);
    this.#server = server;
    let log = "";
    server.stderr.setEncoding("utf8").on("data", (text: string) => (log += text));
    await until(async () => {
      if (hasEnded(server)) throw new Error(`PostgreSQL did not start: ${log}`);
      return (await this.query("SELECT 1").catch(() => [])).length > 0;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // This signal also ends the sessions of clients that are still connected.
    if (this.#server) await endProcess(this.#server, "SIGINT");
    await rm(this.#folder, { recursive: true, force: true });
  }
}
