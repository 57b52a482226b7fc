/** The files in deploy/systemd. The service's own command line runs against a real cluster. */
import { execFile, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { at, skein } from "../faults/tools.ts";
import { cli, ProcessCluster } from "./process-cluster.ts";
import { forbidsSkips } from "../tools/skips.ts";

const root = join(import.meta.dirname, "../..");
const deploy = join(root, "deploy/systemd");
const hasSystemd = forbidsSkips || spawnSync("systemd-analyze", ["--version"]).status === 0;
const old = ["2020-01-01", "2020-01-02", "2020-01-03"].map((day) => `skein-${day}T033000Z.backup`);

let cluster: ProcessCluster;
let token: string;
let folders = 0;

beforeAll(async () => {
  cluster = await ProcessCluster.start({ workers: 0 });
  const made = await skein(cluster, "token", "create", "backup", "--role", "admin");
  [token = ""] = /skn_\S+/.exec(made.stdout) ?? [];
  const wrapper = `#!/bin/sh\n[ "$1" != "$FAILS" ] && exec "${process.execPath}" "${cli}" "$@"\n`;
  writeFileSync(join(cluster.dir, "skein"), wrapper, { mode: 0o755 });
});
afterAll(() => cluster[Symbol.asyncDispose]());

function folderWith(names: readonly string[]): string {
  const folder = join(cluster.dir, `backups ${++folders}`);
  mkdirSync(folder);
  for (const name of names) writeFileSync(join(folder, name), "");
  return folder;
}

/** Runs what the service runs, with the script where the package has it. */
function night(folder: string, more: Readonly<Record<string, string>> = {}) {
  const unit = readFileSync(join(deploy, "skein-backup.service"), "utf8");
  const [program = "", ...args] = (/^ExecStart=(.*)$/m.exec(unit)?.[1] ?? "")
    .split(" ")
    .map((word) =>
      word.replace("/usr/local/lib/skein", deploy).replace("${STATE_DIRECTORY}", folder),
    );
  const PATH = `${cluster.dir}:/usr/bin:/bin`;
  const env = { ...at(cluster), SKEIN_TOKEN: token, HOME: folder, PATH, KEEP: "2", ...more };
  return new Promise<{ code: unknown; stdout: string; stderr: string }>((resolve) => {
    execFile(program, args, { env }, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, stdout, stderr }),
    );
  });
}

const filesIn = (folder: string) => readdirSync(folder).toSorted();
const backup = expect.stringMatching(/^skein-2(?!020).*\.backup$/) as unknown;

test("a night adds a backup, restores it, and deletes only the oldest of its own files", async () => {
  const folder = folderWith([...old, "before-upgrade.backup", "newest.incomplete"]);
  const first = await night(folder);
  expect(first.code, first.stderr).toBe(0);
  expect(first.stdout).toContain("/.unfinished/restored");
  expect(filesIn(folder)).toEqual([".restored", "before-upgrade.backup", old[2], backup]);
  const { stdout } = await skein(cluster, "doctor", "--backup", folder, "--json");
  const { checks } = JSON.parse(stdout) as { checks: unknown[] };
  expect(checks).toContainEqual(expect.objectContaining({ check: "backup", level: "ok" }));
});

test("the restore is left out for a week, and one that fails deletes nothing", async () => {
  const folder = folderWith([".restored", ...old]);
  const restoredBefore = (days: number) => {
    const time = new Date(Date.now() - days * 86_400_000);
    utimesSync(join(folder, ".restored"), time, time);
  };
  restoredBefore(6);
  expect(await night(folder, { FAILS: "restore", KEEP: "9" })).toMatchObject({ code: 0 });
  restoredBefore(8);
  const { mtimeMs } = statSync(join(folder, ".restored"));
  expect(await night(folder, { FAILS: "restore" })).toMatchObject({ code: 1 });
  expect(filesIn(folder)).toEqual(expect.arrayContaining(old));
  expect(statSync(join(folder, ".restored")).mtimeMs).toBe(mtimeMs);
});

test.each([
  ["a wrong token", { SKEIN_TOKEN: "wrong" }, 4],
  ["KEEP=0", { KEEP: "0" }, 2],
])("a night with %s fails, and deletes nothing", async (_, env, code) => {
  const folder = folderWith(old);
  expect(await night(folder, env)).toMatchObject({ code });
  expect(filesIn(folder)).toEqual(old);
});

test("a night without named data fails and deletes nothing, and doctor and restore name the data", async () => {
  const model = join(cluster.dir, "model");
  writeFileSync(model, "weights".repeat(50_000));
  await skein(cluster, "data", "put", model);
  const hash = createHash("sha256").update(readFileSync(model)).digest("hex");
  const files = readdirSync(cluster.dir, { recursive: true, encoding: "utf8" });
  renameSync(join(cluster.dir, files.find((name) => name.includes(hash)) ?? ""), model);
  const folder = folderWith(old);
  const lacks = 'It is missing the data named "model".';
  expect(await night(folder)).toMatchObject({ code: 8, stderr: expect.stringContaining(lacks) });
  expect(filesIn(folder)).toEqual(["newest.incomplete", ...old]);
  const doctor = await skein(cluster, "doctor", "--backup", folder);
  expect([await doctor.ended(), doctor.stdout]).toEqual([1, expect.stringContaining(lacks)]);
  const file = join(folder, "newest.incomplete");
  const restored = await skein(cluster, "restore", file, "--data", join(folder, "new"));
  expect([await restored.ended(), restored.stderr]).toEqual([0, expect.stringContaining(lacks)]);
  // A backup to a fixed path must not replace the one that is there.
  const fixed = join(folder, old[0] ?? "");
  expect((await skein(cluster, "backup", fixed)).stderr).toContain(`${fixed}.incomplete`);
  expect(statSync(fixed).size).toBe(0);
});

test.skipIf(!hasSystemd)("systemd accepts both units (needs systemd-analyze)", () => {
  const units = ["timer", "service"].map((kind) => join(deploy, `skein-backup.${kind}`));
  const { status, stderr } = spawnSync("systemd-analyze", ["verify", ...units], {
    encoding: "utf8",
  });
  expect(stderr.split("\n").filter((line) => line.includes("skein"))).toEqual([]);
  expect(status).toBe(0);
});
