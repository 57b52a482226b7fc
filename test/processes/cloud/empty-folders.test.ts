// The long-running commands as containers run them: on empty folders, with variables and changing addresses.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { connect, createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { parseEnv, promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { clientOf, findCluster } from "../../../src/cli/connection/connection.ts";
import { MemoryStore } from "../../../src/lib/objects/memory-store.fixture.ts";
import { freePorts } from "../../../src/lib/port/free-ports.fixture.ts";
import { newFolder } from "../../../src/master/listening.fixture.ts";
import { hasPostgres, Postgres, postgresPassword } from "../../tools/postgres.ts";
import { cli } from "../process-cluster.ts";
import { descendantsOf, describeProcess, hasEnded, isAlive, tryKill, until } from "../tools.ts";
import { CheckpointCluster } from "./checkpoint-cluster.ts";

type Variables = Record<string, string | undefined>;

function container(given: Variables) {
  const { PATH, TEST_RUN } = process.env;
  const HOME = newFolder();
  return { PATH, TEST_RUN, HOME, SKEIN_DATA: join(HOME, "data"), ...given };
}

async function skein(env: Variables, ...args: string[]): Promise<string> {
  const running = promisify(execFile)(process.execPath, [cli, ...args], { env });
  running.child.stdin?.end();
  return (await running).stdout;
}

/** A worker is ready only once it has a leader. */
const startedTexts: Record<string, string> = { up: "First job", worker: "worker started" };

async function daemon(given: Variables, command: string, ...args: string[]) {
  const env = container(given);
  const child = spawn(process.execPath, [cli, command, "--port", "0", ...args], { env });
  const pids = () => (child.pid === undefined || hasEnded(child) ? [] : descendantsOf(child.pid));
  const kill = async () => {
    const all = pids();
    all.forEach(tryKill);
    await until(() => !all.some(isAlive));
  };
  onTestFinished(kill);
  const started = { env, child, pids, kill, output: "" };
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (text: Buffer) => (started.output += text.toString()));
  await until(() => {
    if (hasEnded(child)) throw new Error(started.output);
    return started.output.includes(startedTexts[command] ?? `${command} ready`);
  });
  return started;
}

/** Stands for the name of a service: each connection goes to the next of these ports. */
async function serviceOf(ports: () => readonly number[]): Promise<string> {
  let turn = 0;
  const server = createServer((socket) => {
    const port = ports()[turn++ % ports().length];
    if (port === undefined) socket.destroy();
    else pipeline(socket, connect(port, "127.0.0.1"), socket, () => {});
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const clientIn = async (env: Variables) => clientOf(await findCluster({}, env), env, () => {});

describe.skipIf(!hasPostgres())("on empty folders (needs PostgreSQL)", () => {
  let postgres: Postgres;
  beforeAll(async () => void (postgres = await Postgres.start()));
  afterAll(() => postgres[Symbol.asyncDispose]());

  test("`skein up` needs only the URL, hides its password, and runs an unfinished task again", async () => {
    const url = postgres.journalUrl();
    const [mark, urlFile] = [join(newFolder(), "mark"), join(newFolder(), "url")];
    const first = await daemon({}, "up", "--journal", url);
    const script = `[ -e ${mark} ] || { : > ${mark}; sleep 600; }`;
    const job = (await skein(first.env, "run", "--detach", "--", "sh", "-c", script)).trim();
    await until(() => existsSync(mark));
    expect(first.pids().map(describeProcess).join()).not.toContain(postgresPassword);
    const knowing = first
      .pids()
      .filter((pid) => readFileSync(`/proc/${pid}/environ`).includes(postgresPassword));
    expect(knowing.map(describeProcess)).toEqual([expect.stringContaining(" master ")]);
    await first.kill();

    writeFileSync(urlFile, url);
    const second = await daemon({ SKEIN_JOURNAL_FILE: urlFile }, "up");
    const client = await clientIn(second.env);
    await expect.poll(() => client.job(job)).toMatchObject({ state: "succeeded" });
    expect((await client.workers()).items).toHaveLength(1);
    const beside = await daemon({ SKEIN_JOURNAL: url }, "up");
    await expect
      .poll(async () => (await client.workers()).items)
      .toMatchObject([{ connected: true }, { connected: true }]);
    for (const { output } of [first, second, beside]) {
      expect(output).toContain("journal in postgres://127.0.0.1");
      expect(output).not.toContain(postgresPassword);
    }
  });

  test("a master is alive and not ready on both ports while it downloads a checkpoint", async () => {
    const bucket = new MemoryStore();
    const cluster = new CheckpointCluster(postgres, { objects: { bucket } });
    await (await cluster.startAndTrim()).stop();
    const [newest] = await cluster.rows();
    const [held, released] = [
      Promise.withResolvers<undefined>(),
      Promise.withResolvers<undefined>(),
    ];
    bucket.before = (_, key) => {
      if (key !== newest?.archive.key) return undefined;
      held.resolve(undefined);
      return released.promise;
    };
    const [port = 0, proxyPort = 0] = await freePorts(2);
    const probe = (path: string) =>
      Promise.all(
        [port, proxyPort].map(async (at) => (await fetch(`http://127.0.0.1:${at}${path}`)).status),
      );
    const starting = cluster.start({ port, proxyPort });
    await Promise.race([held.promise, starting]);
    expect([...(await probe("/livez")), ...(await probe("/readyz"))]).toEqual([200, 200, 503, 503]);
    released.resolve(undefined);
    await cluster.expectAllWork(await starting);
    await expect.poll(() => probe("/readyz")).toEqual([200, 200]);
  });

  test("a wrong password is blamed on the URL, and is not shown", async () => {
    const SKEIN_JOURNAL = postgres.journalUrl().replace("@", "-wrong@");
    const said = await daemon({ SKEIN_JOURNAL }, "up").then(({ output }) => output, String);
    expect(said).toMatch(/password authentication failed.*The URL comes from/s);
    expect(said).not.toContain(postgresPassword);
  });

  test("no request fails while masters are replaced, at new and at reused addresses", async () => {
    const secrets = parseEnv(await skein(container({}), "secrets")) as Variables;
    const { SKEIN_TOKEN, SKEIN_KEY, SKEIN_WORKER_TOKEN, SKEIN_GATEWAY_TOKEN } = secrets;
    const settings = {
      ...secrets,
      SKEIN_JOURNAL: postgres.journalUrl(),
      SKEIN_LISTEN: "127.0.0.1",
    };
    const ports = new Set<number>();
    const SKEIN_URL = await serviceOf(() => [...ports]);
    const master = async (at = 0) => {
      const started = await daemon(settings, "master", "--port", String(at));
      const port = Number(/master ready.*?127\.0\.0\.1:(\d+)/.exec(started.output)?.[1]);
      ports.add(port);
      started.child.once("exit", () => ports.delete(port));
      return Object.assign(started, { port });
    };
    const others = await Promise.all([
      daemon({ SKEIN_URL, SKEIN_WORKER_TOKEN }, "worker", "--listen", "127.0.0.1"),
      daemon({ SKEIN_URL, SKEIN_GATEWAY_TOKEN }, "gateway"),
    ]);
    const [a, b] = await Promise.all([master(), master()]);
    const admin = container({ SKEIN_URL, SKEIN_TOKEN, SKEIN_KEY });
    const client = await clientIn(admin);
    const strong = { strong: true };
    const works = async () => {
      expect(await skein(admin, "run", "--", "echo", "hi")).toBe("hi\n");
      await expect.poll(async () => (await client.gateways()).items).toHaveLength(1);
    };
    await works();
    let isOver = false;
    const failures: unknown[] = [];
    const asking = until(async () => {
      await client.status(strong).catch((error: unknown) => failures.push(error));
      return isOver;
    }, Infinity);
    onTestFinished(() => void (isOver = true));
    const stop = async ({ child }: typeof a) => child.kill() && once(child, "exit");

    const c = await master();
    await stop(a);
    const d = await master(a.port);
    await stop(b);
    // A silent master would be listed for longer than a poll lasts.
    await expect.poll(async () => (await client.masters(strong)).items).toHaveLength(2);
    await expect.poll(async () => (await client.status(strong)).verdict).toMatch(/^Healthy/);
    await Promise.all([c.kill(), d.kill()]);
    const e = await master();
    await works();
    isOver = true;
    await asking;
    expect(failures).toEqual([]);
    const logs = [...others, a, b, c, d, e].map(({ output }) => output).join();
    for (const secret of [postgresPassword, ...Object.values(secrets)])
      expect(logs).not.toContain(secret);
  });
});
