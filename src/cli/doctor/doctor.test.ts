import { chmod, mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { counts, fakeCluster, fakeWorker, run, type FakeRoutes } from "../fakes.fixture.ts";
import { plainText } from "../text/style.ts";
import * as cluster from "./cluster-checks.ts";
import {
  fakeArchive,
  fakeMaster,
  fakeOverview,
  fakeStatus,
  wellRoutes,
} from "./cluster.fixture.ts";
import { newestBackup } from "./backups.ts";
import { worstOf, type CheckResult, type Level } from "./check-result.ts";
import * as local from "./local-checks.ts";
import { healthyMachine } from "./machine.fixture.ts";
import * as machine from "./machine.ts";
import * as reported from "./reported-checks.ts";

const gib = 2 ** 30;
const place = {
  dir: "/data",
  exists: true,
  writable: true,
  fileSystem: { kind: "disk" } as const,
  freeBytes: 50 * gib,
  totalBytes: 100 * gib,
};
const token = { path: "/data/token", mode: 0o100600, inEnvironment: false };
const backup = (ageMs: number) => ({ file: "/backups/a", ageMs });
const wide = {
  cpus: 8,
  memoryBytes: 16 * gib,
  cgroupCpus: undefined,
  cgroupMemoryBytes: undefined,
};
const home = "http://127.0.0.1:7420";
const reached = { address: home, ms: 3, clockMs: 200 };
const silent = { address: "http://m2:7420", ms: undefined, why: "connection refused" };
const worker = fakeWorker({ version: "0.1.0" });
const master = fakeMaster({ version: "0.1.0" });
const versions = {
  own: { version: "0.1.0", protocol: 1 },
  cluster: { version: "0.1.0", protocol: 1 },
  masters: [master],
  workers: [worker],
};
const journal = { id: "j", engine: "sqlite", index: 2_000_000, trimmed: 0, bytes: 1 };
const twoMasters = (more: object) => ({
  items: [master, fakeMaster({ id: "m2", ...more })],
  term: 1,
  survives: "Can lose 1 of 2.",
});
const attention = (level: "warn" | "bad") => ({
  attention: [{ level, text: "The journal is 85 % full.", hint: "Make room.", link: null }],
});

type Row = readonly [name: string, made: CheckResult, level: Level, what: string];

const rows: readonly Row[] = [
  ["a local directory", local.checkDataDir(place), "ok", "/data"],
  [
    "a directory on NFS",
    local.checkDataDir({ ...place, fileSystem: { kind: "shared", name: "NFS" } }),
    "bad",
    "/data is on NFS",
  ],
  [
    "a directory in memory",
    local.checkDataDir({ ...place, fileSystem: { kind: "memory", name: "tmpfs" } }),
    "warn",
    "/data is in memory (tmpfs)",
  ],
  [
    "a directory of someone else",
    local.checkDataDir({ ...place, writable: false }),
    "bad",
    "/data cannot be written",
  ],
  ["room on the disk", local.checkDiskFree(place), "ok", "50 GiB of 100 GiB free at /data"],
  [
    "little room",
    local.checkDiskFree({ ...place, freeBytes: gib }),
    "warn",
    "1.0 GiB of 100 GiB free at /data",
  ],
  [
    "a full disk",
    local.checkDiskFree({ ...place, freeBytes: 1_000_000 }),
    "bad",
    "977 KiB of 100 GiB free at /data",
  ],
  ["a fast disk", local.checkDiskSpeed(0.4), "ok", "an fsync takes under 1 ms"],
  ["a slow disk", local.checkDiskSpeed(60), "warn", "an fsync takes 60 ms"],
  ["a very slow disk", local.checkDiskSpeed(400), "bad", "an fsync takes 0.4 s"],
  [
    "a disk that cannot be written",
    local.checkDiskSpeed(undefined),
    "unknown",
    "not measured: could not write a test file",
  ],
  [
    "a token of its owner's",
    local.checkToken(token),
    "ok",
    "/data/token is readable only by its owner",
  ],
  [
    "a token that all can read",
    local.checkToken({ ...token, mode: 0o100644 }),
    "bad",
    "/data/token has mode 0644",
  ],
  [
    "no token yet",
    local.checkToken({ ...token, mode: undefined }),
    "ok",
    "none yet: the first master creates it",
  ],
  ["many files", local.checkOpenFiles(65_536), "ok", "at most 65536"],
  ["fewer files than connections", local.checkOpenFiles(8_192), "warn", "at most 8192"],
  ["few files", local.checkOpenFiles(1_024), "warn", "at most 1024"],
  ["very few files", local.checkOpenFiles(128), "bad", "at most 128"],
  ["memory without a limit", local.checkMemory(wide), "ok", "16 GiB, a worker offers 13 GiB"],
  [
    "a cgroup with less memory than a worker offers",
    local.checkMemory({ ...wide, cgroupMemoryBytes: 2 * gib }),
    "ok",
    "2.0 GiB of the machine's 16 GiB are available here, a worker offers 1.6 GiB",
  ],
  ["cpus without a limit", local.checkCpu(wide), "ok", "8 cpus"],
  [
    "a cgroup with fewer cpus",
    local.checkCpu({ ...wide, cgroupCpus: 1.5 }),
    "ok",
    "1.5 of the machine's 8 cpus are available here, and a worker offers all of them",
  ],
  [
    "a cgroup with less than a cpu",
    local.checkCpu({ ...wide, cgroupCpus: 0.5 }),
    "warn",
    "0.5 of the machine's 8 cpus are available here, but a worker offers 1",
  ],
  ["a system with an init", local.checkInit("systemd"), "ok", "process 1 is systemd"],
  [
    "a container without an init",
    local.checkInit("node"),
    "warn",
    "process 1 is node, which does not reap exited processes",
  ],
  [
    "names that resolve",
    local.checkNames([{ name: "localhost", addresses: ["127.0.0.1", "::1"] }]),
    "ok",
    "localhost resolve",
  ],
  [
    "a name without an address",
    local.checkNames([{ name: "m2", addresses: [] }]),
    "bad",
    "cannot resolve m2",
  ],
  [
    "a localhost that is elsewhere",
    local.checkNames([{ name: "localhost", addresses: ["10.0.0.1"] }]),
    "bad",
    "localhost resolves to 10.0.0.1",
  ],
  ["a free port", local.checkPort(7420, "nobody"), "ok", "7420 is free"],
  ["a master's port", local.checkPort(7420, "skein"), "ok", "a master is listening on 7420"],
  [
    "a taken port",
    local.checkPort(7420, "another"),
    "warn",
    "another process is listening on 7420",
  ],
  ["loopback", local.checkLoopback(undefined), "ok", "127.0.0.1 is reachable"],
  [
    "a closed loopback",
    local.checkLoopback("timed out"),
    "bad",
    "127.0.0.1 is unreachable: timed out",
  ],
  ["no proxy", local.checkProxy({}, [home]), "ok", "none is set"],
  [
    "a proxy that is not used",
    local.checkProxy({ HTTP_PROXY: "http://p:3128" }, [home]),
    "ok",
    "HTTP_PROXY is set; Skein connects to its masters directly",
  ],
  [
    "a proxy that is used",
    local.checkProxy({ HTTP_PROXY: "http://p:3128", NODE_USE_ENV_PROXY: "1" }, [home]),
    "warn",
    "HTTP_PROXY is used for masters",
  ],
  ["masters that answer", cluster.checkReach([reached]), "ok", "1 master responds within 3 ms"],
  [
    "a master that does not",
    cluster.checkReach([reached, silent]),
    "warn",
    "1 of 2 masters unreachable from here",
  ],
  ["no master", cluster.checkReach([silent]), "bad", "no master is reachable from here"],
  ["a leader", reported.checkLeader(fakeStatus()), "ok", "m1 is the leader in term 1"],
  ["no leader", reported.checkLeader(fakeStatus({ leader: null })), "bad", "no leader"],
  [
    "standbys",
    reported.checkStandbys(twoMasters({ state: "standing by" })),
    "ok",
    "Can lose 1 of 2.",
  ],
  [
    "a standby that is away",
    reported.checkStandbys(twoMasters({ state: "away" })),
    "warn",
    "m2 is unreachable",
  ],
  [
    "clocks together",
    reported.checkMasterClocks(twoMasters({ clockMs: -12 })),
    "ok",
    "up to 12 ms apart",
  ],
  [
    "clocks apart",
    reported.checkMasterClocks(twoMasters({ clockMs: -4_000 })),
    "warn",
    "up to 4.0 s apart",
  ],
  [
    "clocks far apart",
    reported.checkMasterClocks(twoMasters({ clockMs: 60_000 })),
    "bad",
    "up to 1m apart",
  ],
  ["a right clock", cluster.checkOwnClock([reached]), "ok", "agrees with the masters'"],
  [
    "a wrong clock",
    cluster.checkOwnClock([{ ...reached, clockMs: 90_000 }]),
    "warn",
    "1m 30s behind a master's",
  ],
  [
    "masters without a date",
    cluster.checkOwnClock([silent]),
    "unknown",
    "no master reported its time",
  ],
  ["one version", cluster.checkVersions(versions), "ok", "all are 0.1.0"],
  [
    "two versions",
    cluster.checkVersions({ ...versions, workers: [fakeWorker({ version: "0.0.9" })] }),
    "warn",
    "2 versions are in use",
  ],
  [
    "another protocol",
    cluster.checkVersions({ ...versions, own: { version: "1.0.0", protocol: 2 } }),
    "bad",
    "this client speaks protocol 2, the cluster 1",
  ],
  ["workers", reported.checkWorkers([worker], fakeStatus()), "ok", "1 active"],
  [
    "a worker that was lost",
    reported.checkWorkers([worker, fakeWorker({ id: "w2", state: "lost" })], fakeStatus()),
    "warn",
    "w2 (lost); 1 active",
  ],
  ["no workers, and no work", reported.checkWorkers([], fakeStatus()), "warn", "none is active"],
  [
    "work without workers",
    reported.checkWorkers([], { tasks: counts({ ready: 3 }) }),
    "warn",
    "none is active",
  ],
  [
    "workers both ways",
    cluster.checkWorkerReach([worker], []),
    "ok",
    "reachable in both directions",
  ],
  [
    "a worker without a session",
    cluster.checkWorkerReach([fakeWorker({ connected: false })], []),
    "warn",
    "laptop not connected",
  ],
  [
    "a worker that cannot be dialled",
    cluster.checkWorkerReach([worker], [{ id: "laptop", why: "connection refused" }]),
    "warn",
    "laptop cannot be reached from here",
  ],
  ["an archive", reported.checkArchive(fakeStatus()), "ok", "2 batches behind"],
  [
    "an archive that is behind",
    reported.checkArchive({ journal, archive: fakeArchive({ watermark: 1_950_000 }) }),
    "warn",
    "50,000 batches behind",
  ],
  [
    "an archive that is far behind",
    reported.checkArchive({ journal, archive: fakeArchive({ watermark: 0 }) }),
    "bad",
    "2,000,000 batches behind",
  ],
  ["a fresh backup", cluster.checkBackup(backup(3_600_000)), "ok", "the newest is 1h old"],
  ["an old backup", cluster.checkBackup(backup(10 * 86_400_000)), "warn", "the newest is 10d old"],
  [
    "a very old backup",
    cluster.checkBackup(backup(90 * 86_400_000)),
    "bad",
    "the newest is 90d old",
  ],
  [
    "a backup that is damaged",
    cluster.checkBackup({ ...backup(0), failure: "It ends too early." }),
    "bad",
    "the newest cannot be restored",
  ],
  ["a backup that is not there", cluster.checkBackup("none"), "bad", "none found at that path"],
  [
    "a backup that nobody named",
    cluster.checkBackup(undefined),
    "unknown",
    "age unknown: the cluster does not track backups",
  ],
  [
    "masters at ease",
    reported.checkAttention(fakeOverview()),
    "ok",
    "the masters report no alerts",
  ],
  [
    "masters that warn",
    reported.checkAttention(attention("warn")),
    "warn",
    "The journal is 85 % full.",
  ],
  [
    "masters with failures",
    reported.checkAttention(attention("bad")),
    "bad",
    "The journal is 85 % full.",
  ],
];

describe("a check", () => {
  test.each(rows)("of %s", (_, made, level, what) => {
    expect([made.level, made.what]).toEqual([level, what]);
    // Every problem comes with a fix.
    expect(made.todo !== undefined || level === "ok" || level === "unknown").toBe(true);
  });
});

describe("this machine", () => {
  let dir = "";
  beforeAll(async () => {
    dir = await mkdtemp(join(tmpdir(), "skein-doctor-"));
  });
  afterAll(() => rm(dir, { recursive: true, force: true }));

  test("is measured without leaving anything behind", async () => {
    const far = join(dir, "not", "there");
    const found = await machine.inspectDir(far);
    expect(found).toMatchObject({ dir: far, there: dir, exists: false, writable: true });
    expect(found.freeBytes).toBeGreaterThan(0);
    expect(await machine.measureFsyncMs(dir)).toBeGreaterThanOrEqual(0);
    expect(await machine.measureFsyncMs(far)).toBeUndefined();
    expect(await newestBackup(dir, Date.now())).toBe("none");
    expect(await machine.loopbackFailure()).toBeUndefined();
  });

  test("is all that is looked at while no cluster is known", async () => {
    const { measureFsyncMs } = healthyMachine;
    const here = { env: { SKEIN_DATA: dir }, machine: { ...machine, measureFsyncMs } };
    const ran = await run("doctor", here);
    expect(ran).toMatchObject({ code: 0, stderr: "" });
    expect(ran.stdout).toContain("This machine only: No cluster found");
    expect(ran.stdout).not.toMatch(/^\S+ +leader/m);
    await writeFile(join(dir, "token"), "secret");
    await chmod(join(dir, "token"), 0o644);
    const bad = await run("doctor", here);
    expect(bad.code).toBe(1);
    expect(bad.stdout).toContain(`do   chmod 600 ${join(dir, "token")}\n`);
    await rm(join(dir, "token"));
  });

  test("is said to reach nobody when the masters that were named are silent", async () => {
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const { port } = server.address() as AddressInfo;
    await new Promise((resolve) => server.close(resolve));
    const env = { SKEIN_DATA: dir, SKEIN_TOKEN: "t", SKEIN_URL: `http://127.0.0.1:${port}` };
    const { code, stdout } = await run("doctor --json", { env });
    expect(code).toBe(1);
    const said = JSON.parse(stdout) as { readonly checks: readonly CheckResult[] };
    expect(said).toMatchObject({ level: "bad", localOnly: "no master is reachable from here" });
    expect(said.checks.filter(({ level }) => level === "bad").map(({ check }) => check)).toEqual([
      "masters",
    ]);
  });
});

describe("a cluster", () => {
  async function examined(args: string, more: FakeRoutes = {}, options: object = {}) {
    let url = "";
    const dir = await mkdtemp(join(tmpdir(), "skein-doctor-"));
    await using fake = await fakeCluster(wellRoutes(() => url, more));
    url = fake.url;
    try {
      return await fake.run(`${args} --data ${dir}`, options);
    } finally {
      await rm(dir, { recursive: true });
    }
  }

  /** Returns the output from the first cluster check on. */
  const ofCluster = (text: string) =>
    plainText(text).slice(plainText(text).search(/^\w+ +masters /m));

  test("that is well", async () => {
    const { code, stdout } = await examined("doctor --all");
    expect(code).toBe(0);
    expect(
      ofCluster(stdout)
        .replace(/within .*/, "within …")
        .replace(/^\w+ +own clock[^]*?(?=^ok)/m, ""),
    ).toMatchInlineSnapshot(`
      "ok    masters             1 master responds within …
      ok    leader              m1 is the leader in term 1
      ok    standbys            Nothing is lost when it dies.
      ok    masters' clocks     only one clock is known
      ok    versions            all are 0.12.0
      ok    workers             1 active
      ok    worker connections  reachable in both directions
      ok    archive             2 batches behind
      ok    restores            noticed, except for a disk snapshot or a copy that overwrites journal.db in place
      ?     backup              age unknown: the cluster does not track backups
                                do   skein doctor --backup FILE-OR-DIR checks yours.
      ok    cluster             the masters report no alerts
      "
    `);
  });

  test("with something bad ends with 1, says why, and fits 80 columns without colours", async () => {
    const routes = { "GET /v1/status": () => fakeStatus({ leader: null }) };
    const env = { NO_COLOR: "1" };
    const { code, stdout } = await examined("doctor", routes, { columns: 80, env });
    expect(code).toBe(1);
    expect(stdout).toBe(plainText(stdout));
    expect(stdout).toMatch(/^1 problem/);
    expect(/^bad[^]*?(?=^ok)/m.exec(stdout)?.[0]).toMatchInlineSnapshot(`
      "bad   leader  no leader
                    why  No work is scheduled until a leader is elected, which
                         normally takes seconds.
                    do   Check the masters' logs. \`skein master list\` shows which are
                         running.
      ?     backup  age unknown: the cluster does not track backups
                    do   skein doctor --backup FILE-OR-DIR checks yours.
      "
    `);
    const shown = ofCluster(stdout).split("\n");
    expect(Math.max(...shown.map((line) => line.length))).toBeLessThanOrEqual(80);
  });

  test("is one document with --json", async () => {
    const { code, stdout } = await examined("doctor --json");
    const said = JSON.parse(stdout) as { readonly checks: readonly CheckResult[] };
    expect(code).toBe(0);
    expect(said).toMatchObject({ apiVersion: "skein/v1", localOnly: null });
    expect(worstOf(said.checks)).not.toBe("bad");
    expect(said.checks.length).toBeGreaterThanOrEqual(20);
  });
});

test("one problem of the cluster is not given as the reason for another", () => {
  const both = [...attention("warn").attention, ...attention("bad").attention];
  const { what, why } = reported.checkAttention({ attention: both });
  expect([what.split("\n").length, why]).toEqual([2, ""]);
});
