/** A PostgreSQL server of a test's own, which listens only on loopback and on a socket in its temporary folder. */
import { execFile, spawn, type ChildProcess } from "node:child_process";
import { existsSync, readdirSync, realpathSync } from "node:fs";
import { appendFile, chmod, chown, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { promisify } from "node:util";
import { freePorts } from "../../src/lib/port/free-ports.fixture.ts";
import { descendantsOf, endProcess, hasEnded, until } from "../processes/tools.ts";
import { skipBecause } from "./skips.ts";

const run = promisify(execFile);
/** PostgreSQL and PgBouncer refuse to run as root. */
export const nobody = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined;

/** Returns the folder of the server's programs, which Debian keeps out of PATH. */
export function findPostgres(): string | undefined {
  const debian = "/usr/lib/postgresql";
  const versions = existsSync(debian) ? readdirSync(debian) : [];
  const folders = versions.map((version) => join(debian, version, "bin"));
  const initdb = [...(process.env["PATH"] ?? "").split(delimiter), ...folders]
    .map((folder) => join(folder, "initdb"))
    .find((file) => existsSync(file));
  return initdb && dirname(realpathSync(initdb));
}

export function hasPostgres(): boolean {
  return findPostgres() !== undefined || skipBecause("PostgreSQL is not installed");
}

/** The password of the superuser `test`. Tests search output for it. */
export const postgresPassword = "pw-never-shown-7q";

export interface PostgresOptions {
  /** Lines of postgresql.conf. */
  readonly settings?: Readonly<Record<string, string>>;
  /** Offers TLS, with a self-signed certificate for "localhost" in `certificate`. */
  readonly tls?: boolean;
  /** Where the server's folder is made, such as on a small disk. */
  readonly under?: string;
}

export class Postgres implements AsyncDisposable {
  readonly port: number;
  readonly folder: string;
  /** All that the server has logged. */
  log = "";
  readonly #programs = findPostgres() ?? "";
  #server: ChildProcess | undefined;
  #schemas = 0;

  private constructor(folder: string, port: number) {
    this.folder = folder;
    this.port = port;
  }

  static start(options: PostgresOptions = {}): Promise<Postgres> {
    return Postgres.#made((postgres) => postgres.#create(options), options.under);
  }

  /** Starts a server on a copy of what `saveTo` has written. */
  static load(saved: string): Promise<Postgres> {
    return Postgres.#made(async (postgres) => {
      await run("cp", ["-a", saved, postgres.#data]);
      if (nobody) await run("chown", ["-R", `${nobody.uid}:${nobody.gid}`, postgres.#data]);
    });
  }

  static async #made(fill: (postgres: Postgres) => Promise<unknown>, under = tmpdir()) {
    const [port = 0] = await freePorts(1);
    const postgres = new Postgres(await mkdtemp(join(under, "skein-postgres-")), port);
    try {
      if (nobody) await chown(postgres.folder, nobody.uid, nobody.gid);
      await fill(postgres);
      await postgres.restart();
      return postgres;
    } catch (error) {
      await postgres[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** The URL of the socket, which needs no password. */
  get url(): string {
    return `postgres://test@/postgres?host=${this.folder}&port=${this.port}`;
  }

  /** The URL over TCP. `port` names a proxy in front of the server. */
  tcpUrl(port = this.port): string {
    return `postgres://test:${postgresPassword}@127.0.0.1:${port}/postgres`;
  }

  /** The URL of a journal, by default in a schema that no earlier call named. */
  journalUrl({ schema = `skein_${++this.#schemas}`, port = this.port } = {}): string {
    return `${this.tcpUrl(port)}?skein_schema=${schema}`;
  }

  get certificate(): string {
    return join(this.#data, "server.crt");
  }

  /** Undefined while the server is down. */
  get pid(): number | undefined {
    return this.#server && !hasEnded(this.#server) ? this.#server.pid : undefined;
  }

  /** Returns one line for each row, with "|" between its columns. */
  async query(sql: string): Promise<string[]> {
    const { stdout } = await this.#run("psql", [this.url, "-qAtXc", sql]);
    return stdout.split("\n").filter(Boolean);
  }

  async dump(...flags: string[]): Promise<string> {
    const { stdout } = await this.#run("pg_dump", [...flags, this.url]);
    // These two commands have a random key.
    return stdout.replaceAll(/^\\(un)?restrict .*$/gm, "");
  }

  /** Loads the text that pg_dump has written. */
  async restore(dump: string): Promise<void> {
    const file = join(this.folder, "dump.sql");
    // An older psql does not know these two commands.
    await writeFile(file, dump.replaceAll(/^\\(un)?restrict .*$/gm, ""));
    await this.#run("psql", [this.url, "-qX", "--set=ON_ERROR_STOP=1", "--file", file]);
  }

  /** Changes a setting of the running server. */
  async set(name: string, value: string): Promise<void> {
    await this.query(`ALTER SYSTEM SET ${name} = '${value}'`);
    await this.query("SELECT pg_reload_conf()");
    await until(async () => (await this.query(`SHOW ${name}`)).join("") === value);
  }

  /** Shuts the server down, and ends the sessions of its clients. */
  stop(): Promise<void> {
    return this.#end("SIGINT");
  }

  /** Ends all processes of the server at once. Its next start recovers from the write-ahead log. */
  crash(): Promise<void> {
    return this.#end("SIGQUIT");
  }

  /** Stops or continues all processes of the server. */
  signal(signal: "SIGSTOP" | "SIGCONT"): void {
    for (const pid of this.pid === undefined ? [] : descendantsOf(this.pid)) {
      try {
        process.kill(pid, signal);
      } catch {
        // This session has just ended.
      }
    }
  }

  /** Stops the server if it runs, and starts it on the same port. */
  async restart(): Promise<void> {
    await this.stop();
    const args = ["-D", this.#data, "-k", this.folder, "-p", String(this.port)];
    const server = spawn(join(this.#programs, "postgres"), args, { ...nobody, cwd: this.folder });
    this.#server = server;
    server.stderr.setEncoding("utf8").on("data", (text: string) => (this.log += text));
    await until(async () => {
      if (hasEnded(server)) throw new Error(`PostgreSQL did not start: ${this.log}`);
      return (await this.query("SELECT 1").catch(() => [])).length > 0;
    });
  }

  /** Starts an independent server with the data that this one has now. */
  copy(): Promise<Postgres> {
    return this.#backedUp([]);
  }

  /** Starts a server that has recovered from a base backup of this one, as for a point-in-time recovery. */
  async recovered(): Promise<Postgres> {
    const copy = await this.#backedUp([], "recovery.signal");
    await until(async () => (await copy.query("SELECT pg_is_in_recovery()")).includes("f"));
    return copy;
  }

  /** Writes the data that this server has now into a new folder. */
  async saveTo(folder: string): Promise<void> {
    const args = ["-d", this.url, "--checkpoint=fast", "--no-sync", "-D", folder];
    await run(join(this.#programs, "pg_basebackup"), args);
  }

  /** Starts a standby. From then on, each commit of this server waits for it. */
  async synchronousStandby(): Promise<Postgres> {
    const standby = await this.#backedUp(["--write-recovery-conf"]);
    await this.set("synchronous_standby_names", "*");
    const states = "SELECT sync_state FROM pg_stat_replication";
    await until(async () => (await this.query(states)).includes("sync"));
    return standby;
  }

  /** Makes this standby a primary. */
  async promote(): Promise<void> {
    await this.query("SELECT pg_promote()");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.crash();
    await rm(this.folder, { recursive: true, force: true });
  }

  get #data(): string {
    return join(this.folder, "data");
  }

  async #create({ settings, tls = false }: PostgresOptions): Promise<void> {
    const passwordFile = join(this.folder, "password");
    await writeFile(passwordFile, postgresPassword);
    const access = ["--auth-local=trust", "--auth-host=scram-sha-256", "--pwfile", passwordFile];
    const rest = ["-U", "test", "-E", "UTF8", "--no-locale", "--no-sync"];
    await this.#run("initdb", ["-D", this.#data, ...access, ...rest]);
    if (tls) await this.#certify();
    const all = { listen_addresses: "127.0.0.1", ssl: tls ? "on" : "off", ...settings };
    const lines = Object.entries(all).map(([name, value]) => `${name} = '${value}'\n`);
    await appendFile(join(this.#data, "postgresql.conf"), lines.join(""));
  }

  async #certify(): Promise<void> {
    const key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout server.key";
    const names = "-subj /CN=localhost -addext subjectAltName=DNS:localhost";
    const args = `req -x509 ${key} ${names} -out server.crt`.split(" ");
    await run("openssl", args, { ...nobody, cwd: this.#data });
    await chmod(join(this.#data, "server.key"), 0o600);
  }

  #backedUp(more: readonly string[], signalFile?: string): Promise<Postgres> {
    const args = ["-d", this.url, "--checkpoint=fast", "--no-sync", ...more];
    return Postgres.#made(async (copy) => {
      await copy.#run("pg_basebackup", ["-D", copy.#data, ...args]);
      if (signalFile === undefined) return;
      await writeFile(join(copy.#data, signalFile), "");
      await appendFile(join(copy.#data, "postgresql.conf"), "restore_command = 'false'\n");
    });
  }

  #run(program: string, args: readonly string[]) {
    const options = { ...nobody, cwd: this.folder, maxBuffer: 256 << 20 };
    return run(join(this.#programs, program), args, options);
  }

  async #end(signal: NodeJS.Signals): Promise<void> {
    this.signal("SIGCONT");
    if (this.#server) await endProcess(this.#server, signal);
  }
}
