// `skein ui` with masters that listen by TLS. test/fleet/browser.test.ts adds a browser and a second host.

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { silentLog } from "../../lib/log.ts";
import { startMaster } from "../../master/master.ts";
import type { RunningMaster } from "../../master/running-master.ts";
import { fakeIo, run } from "../fakes.fixture.ts";
import { runCli } from "../program.ts";

let dataDir = "";
let first: RunningMaster;
let here: Record<string, string>;
const running = new Set<RunningMaster>();

beforeEach(async () => {
  dataDir = await mkdtemp(join(tmpdir(), "skein-tunnel-"));
  here = { SKEIN_DATA: dataDir, XDG_CONFIG_HOME: dataDir };
  first = await start("m1");
});
afterEach(async () => {
  await Promise.all([...running].map(stop));
  await rm(dataDir, { recursive: true, force: true, maxRetries: 3 });
});

test("a lone master on this machine needs no tunnel, so the command ends", async () => {
  const { code, stdout } = await run("ui", { env: here });
  expect([code, new URL(stdout).origin]).toEqual([0, first.url]);
});

test("the tunnel adds no token, gives the session the user's role, and ends with Ctrl-C", async () => {
  await using ui = await openUi(await envOf("viewer"));
  expect(ui.link.hostname).toBe("127.0.0.1");
  expect(await ui.get("/v1/whoami", {})).toMatchObject({ status: 401 });
  expect(await ui.get("/v1/whoami")).toMatchObject({ name: "ana", role: "viewer" });
  expect(await ui.get("/v1/tokens")).toMatchObject({ status: 403 });
  ui.io.interrupt();
  expect(await ui.exited).toBe(0);
});

// The page keeps sending its session to the port, which anybody on the machine may bind next.
test("the session has ended with its tunnel, and never worked outside it", async () => {
  const env = await envOf("viewer");
  const stopped = await openUi(env);
  const direct = `http://127.0.0.1:${new URL(first.url).port}/v1/whoami`;
  expect(await stopped.get(direct)).toMatchObject({ status: 401 });
  await stopped[Symbol.asyncDispose]();
  await using next = await openUi(env);
  expect(await next.get("/v1/whoami", stopped.session)).toMatchObject({ status: 401 });
});

test("a logout through the tunnel ends the session", async () => {
  await using ui = await openUi(await envOf("viewer"));
  await fetch(new URL("/v1/logout", ui.link), { method: "POST", headers: ui.session });
  expect(await ui.get("/v1/whoami")).toMatchObject({ status: 401, ended: true });
});

test("with several masters on this machine, the tunnel follows the leader and says when none is left", async () => {
  const second = await start("m2");
  const listed = async () => (await run("master list", { env: here })).stdout;
  await expect.poll(listed).toContain("standing by");
  await using ui = await openUi(here);
  expect((await run("master step-down", { env: here })).code).toBe(0);
  await expect
    .poll(() => ui.io.text.stderr)
    .toContain(`is now connected to ${new URL(second.url).host}`);
  await expect.poll(() => ui.get("/v1/masters?strong=true")).toHaveProperty("items");
  await Promise.all([first, second].map(stop));
  await expect.poll(() => ui.io.text.stderr).toContain("No master is reachable");
});

test("a standby passes a logout on, because its page may be unable to use another master", async () => {
  const second = await start("m2");
  await expect
    .poll(async () => (await run("master list", { env: here })).stdout)
    .toContain("standing by");
  const at = (master: RunningMaster, path: string) =>
    `http://127.0.0.1:${new URL(master.url).port}${path}`;
  const headers = { authorization: `Bearer ${first.token}` };
  const made = await fetch(at(second, "/v1/login-codes"), { method: "POST", headers });
  const session = await logIn(new URL(((await made.json()) as { url: string }).url));
  const logout = await fetch(at(second, "/v1/logout"), { method: "POST", headers: session });
  const whoami = await fetch(at(first, "/v1/whoami"), { headers: session });
  expect([logout.status, await whoami.json()]).toMatchObject([200, { ended: true }]);
});

test("a port that is taken and a worker's token are refused in words", async () => {
  const taken = await run(`ui --port ${new URL(first.url).port}`, { env: await envOf("viewer") });
  expect(taken).toMatchObject({
    code: 2,
    stdout: "",
    stderr: expect.stringContaining("is in use"),
  });
  const worker = await run("ui", { env: await envOf("worker", "borealis") });
  expect(worker).toMatchObject({ code: 4, stdout: "", stderr: expect.stringContaining("worker") });
});

async function start(id: string): Promise<RunningMaster> {
  const master = await startMaster({ id, dataDir, port: 0, listen: "127.0.0.1", log: silentLog });
  running.add(master);
  return master;
}

async function stop(master: RunningMaster): Promise<void> {
  running.delete(master);
  await master[Symbol.asyncDispose]();
}

async function envOf(role: string, name = "ana"): Promise<Record<string, string>> {
  const { stdout, stderr } = await run(`token create ${name} --role ${role}`, { env: here });
  const [, url = "", token = ""] = /SKEIN_URL=(\S+) SKEIN_TOKEN=(\S+)/.exec(stdout) ?? [];
  expect(token, stderr).not.toBe("");
  return { ...here, SKEIN_DATA: join(dataDir, "laptop"), SKEIN_URL: url, SKEIN_TOKEN: token };
}

/** Runs `skein ui`, and logs in as a browser does. */
async function openUi(env: Record<string, string>) {
  const io = fakeIo({ env });
  const exited = runCli(["ui", "--json"], io);
  await expect.poll(() => io.pieces.length).toBeGreaterThan(0);
  expect(io.text.stdout, io.text.stderr).toContain("tunnelTo");
  const link = new URL((JSON.parse(io.text.stdout) as { url: string }).url);
  const session = await logIn(link);
  return {
    io,
    link,
    exited,
    session,
    get: async (path: string, headers: Record<string, string> = session): Promise<unknown> =>
      (await fetch(new URL(path, link), { headers })).json(),
    async [Symbol.asyncDispose]() {
      io.interrupt();
      await exited;
    },
  };
}

async function logIn(link: URL): Promise<Record<string, string>> {
  const login = await fetch(new URL("/v1/login", link), {
    method: "POST",
    headers: { "content-type": "application/json", origin: link.origin },
    body: JSON.stringify({ code: link.hash.slice(1) }),
  });
  const { key } = (await login.json()) as { key: string };
  return { cookie: login.headers.get("set-cookie") ?? "", "skein-page": key };
}
