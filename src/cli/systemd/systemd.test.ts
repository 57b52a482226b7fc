import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { formatToken } from "../../protocol/access/token.ts";
import { writeJoined } from "../../sdk/joined.ts";
import { firstWorkerFile } from "../../sdk/locate.ts";
import { fakeIo } from "../fakes.fixture.ts";
import { runCli } from "../program.ts";
import { lasting, logoutWarning } from "./installation.ts";
import { skipBecause } from "../../../test/tools/skips.ts";

const secret = `skn_${"s".repeat(43)}`;
const hasSystemd =
  spawnSync("systemd-analyze", ["--version"]).status === 0 ||
  skipBecause("there is no systemd-analyze on PATH");

async function systemd(words: string | string[], env: Record<string, string> = {}) {
  const io = fakeIo({ env: { SKEIN_DATA: "/srv/skein", ...env } });
  const code = await runCli(["systemd", ...(Array.isArray(words) ? words : words.split(" "))], io);
  return { code, ...io.text, lines: io.text.stdout.split("\n") };
}

/** Returns systemd's complaints or, at the level `debug`, the settings as it has read them. */
function verify(unit: string, level = "warning") {
  const folder = mkdtempSync(join(tmpdir(), "skein-unit-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "skein.service");
  writeFileSync(file, unit);
  const env = { ...process.env, SYSTEMD_LOG_LEVEL: level };
  const ran = spawnSync("systemd-analyze", ["verify", file], { env, encoding: "utf8" });
  const complaints = ran.stderr.split("\n").filter((line) => line.includes("skein"));
  return { status: ran.status, complaints, settings: ran.stdout };
}

test("a unit runs as its author, lets the worker drain, and restarts it", async () => {
  const PATH = "/srv/.npm/_npx/1f/bin:/tmp/node_modules/.bin:.:/opt/bin:/usr/bin:/opt/bin";
  const { lines, stderr } = await systemd("join", { PATH });
  const wanted = `User=${userInfo().username} Environment=PATH=/opt/bin:/usr/bin
    Environment=SKEIN_DATA=/srv/skein KillMode=mixed TimeoutStopSec=120 Restart=on-failure
    RestartSec=500ms StartLimitIntervalSec=0 OOMPolicy=continue MemoryMax=90% TasksMax=90%`;
  expect(lines).toEqual(expect.arrayContaining(wanted.split(/\s+/)));
  expect(lines).toContain("RestartPreventExitStatus=2 4");
  expect(stderr).toContain("has not joined a cluster with the data directory /srv/skein");
});

test("the stop timeout covers the grace that `join` remembers, unless the unit gives another", async () => {
  const env = { SKEIN_DATA: mkdtempSync(join(tmpdir(), "skein-joined-")) };
  onTestFinished(() => rmSync(env.SKEIN_DATA, { recursive: true }));
  const token = formatToken({ secret: new Uint8Array(16), pin: undefined });
  const who = { token, name: "w1", role: "worker", url: "http://127.0.0.1:1", masters: [] };
  writeJoined({ file: firstWorkerFile(env.SKEIN_DATA), ...who, workerWords: ["--grace", "10m"] });
  expect((await systemd("join", env)).lines).toContain("TimeoutStopSec=630");
  expect((await systemd("join --grace=5m", env)).lines).toContain("TimeoutStopSec=330");
  expect((await systemd("worker", env)).lines).toContain("TimeoutStopSec=120");
});

test("a gateway's unit has its cluster, no limits for tasks, and the right to a low port", async () => {
  const env = { SKEIN_URL: "10.0.0.5" };
  const { stdout, stderr, lines } = await systemd("gateway --listen --port 443", env);
  expect(stdout).toContain(" gateway --listen --port 443\n");
  expect(lines).toContain("Environment=SKEIN_URL=10.0.0.5");
  expect(lines).toContain("AmbientCapabilities=CAP_NET_BIND_SERVICE");
  expect(stdout).not.toContain("MemoryMax");
  expect(stderr).toContain("--role gateway");
  expect((await systemd("gateway --token-file t")).stdout).not.toContain("Ambient");
  expect((await systemd("gateway --advertise edge")).code).toBe(2);
});

test("a worker that was given no GPU gets none at the next boot either", async () => {
  const env = { CUDA_VISIBLE_DEVICES: "", HIP_VISIBLE_DEVICES: "1", SKEIN_HOSTNAME: "" };
  const { lines } = await systemd("worker", env);
  expect(lines.filter((line) => /DEVICE|HOSTNAME/.test(line))).toEqual([
    "Environment=CUDA_VISIBLE_DEVICES=",
    "Environment=HIP_VISIBLE_DEVICES=1",
  ]);
});

test("a login user is warned that a logout deletes the shared memory of tasks, unless the user lingers", () => {
  const lingering = mkdtempSync(join(tmpdir(), "skein-linger-"));
  onTestFinished(() => rmSync(lingering, { recursive: true }));
  writeFileSync(join(lingering, "ben"), "");
  expect(logoutWarning(1000, "ana", lingering)[0]).toContain("loginctl enable-linger ana");
  expect(logoutWarning(1001, "ben", lingering)).toEqual([]);
  expect(logoutWarning(998, "skein-worker", lingering)).toEqual([]);
});

test("paths become absolute, and the limits can be set", async () => {
  const { stdout } = await systemd("--memory-max 2GiB --tasks-max 99 up --data=d --no-restart");
  expect(stdout).toContain(` up --data ${resolve("d")} --no-restart\n`);
  expect(stdout).toContain("MemoryMax=2048M\nTasksMax=99\n");
});

test("secrets in the environment stay out of the unit, and the user is told", async () => {
  const env = { SKEIN_TOKEN: secret, LICENSE: secret, SKEIN_URL: "10.0.0.5" };
  const { stdout, stderr, lines } = await systemd("worker --pass-env LICENSE", env);
  expect(stdout + stderr).not.toContain(secret);
  expect(stderr).toContain("omits SKEIN_TOKEN, LICENSE");
  expect(lines).toContain("Environment=SKEIN_URL=10.0.0.5");
});

test.each([
  ["status", "one of join, master, worker, gateway, up"],
  ["master --lisen", "Did you mean --listen?"],
  ["master --port 70000", "from 0 to 65535"],
  ["master --cert a.pem", "--key"],
  ["worker --cpus many", "not a valid amount"],
  ["worker --id a/b", "is not a valid worker id"],
  ["join --label sandbox=on", "Use --sandbox"],
  ["up --hide /etc", "Add --sandbox"],
  ["worker list", "is not a service"],
  [`join 10.0.0.5 ${secret}`, "cannot contain a token"],
  [`worker --label ${secret}`, "cannot contain a token"],
  ["master --journal etcd://root:ssssssss@a:2379/skein", "URL with a password"],
  ["master --journal postgres://a/db?password=ssssssss", "URL with a password"],
  ["master --journal postgres://a/db?sslrootcert=ca.pem", "relative path"],
  ["master --journal etcds://a:2379/skein?ca=ca.pem", "relative path"],
  ["master --listen --new-key", "would revoke all tokens"],
  ["up --json", "the cluster's token"],
  ["worker --label a=b\nUser=root", "control character"],
  ["--memory-max 0% up", "from 1% to 100%"],
])("no unit is printed for %j", async (words, text) => {
  const { code, stdout, stderr } = await systemd(words);
  expect(stderr).toContain(text);
  expect(stderr).not.toContain("ssssssss");
  expect([code, stdout]).toEqual([2, ""]);
});

test("a unit never points into the cache of npx", () => {
  const main = "node_modules/skein/dist/cli/main.js";
  expect(() => lasting(`/srv/.npm/_npx/1f/${main}`)).toThrow("may clear that cache");
  expect(lasting(`/usr/lib/${main}`)).toBe(`/usr/lib/${main}`);
});

test.skipIf(!hasSystemd).each(["join", "master --listen", "worker", "up --listen"])(
  "systemd accepts the unit for %s (needs systemd-analyze)",
  async (words) => {
    const { stdout } = await systemd(words);
    expect(verify(stdout)).toMatchObject({ status: 0, complaints: [] });
    expect(verify(stdout.replace("mixed", "mixd")).complaints).toHaveLength(1);
  },
);

test.skipIf(!hasSystemd)("systemd reads odd paths as typed (needs systemd-analyze)", async () => {
  const dir = `/srv/a b/%h/$HOME/"it's"`;
  const { stdout } = await systemd(["worker", "--data", dir]);
  expect(stdout).toContain(String.raw`--data "/srv/a b/%%h/$$HOME/\"it's\""`);
  expect(verify(stdout)).toMatchObject({ status: 0, complaints: [] });
  expect(verify(stdout, "debug").settings).toContain(`Environment: SKEIN_DATA=${dir}\n`);
});
