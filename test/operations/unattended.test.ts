// Tests an unattended cluster: terminals close, processes die, the power fails, and other users share the
// machine.

import { spawnSync } from "node:child_process";
import { chmodSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "skein";
import { expect, test } from "vitest";
import { Said } from "../faults/tools.ts";
import { isAlive, processesIn, until } from "../processes/tools.ts";
import { LoopDisk, mayPlugIn } from "../tools/loop-disk.ts";
import { Machine, mayBoot } from "../tools/machine.ts";
import { startLoad } from "./load.ts";

interface ReadyLine {
  readonly url: string;
  readonly pids: { readonly master: number; readonly workers: readonly { readonly pid: number }[] };
}

/** Imitates `nohup` under bash, which sets `_` to the path of the command. */
const nohup = { launcher: ["nohup"], env: { _: "/usr/bin/nohup" } };

/** Waits for matching output, long enough for a whole cluster to start on a busy machine. */
function hears(said: Said, pattern: RegExp): Promise<void> {
  return until(() => pattern.test(said.stdout + said.stderr), 180_000);
}

async function up(data: string, port = "0", { launcher, env }: Partial<typeof nohup> = {}) {
  const said = new Said(["up", "--json", "--data", data, "--port", port], env, "ignore", launcher);
  try {
    await hears(said, /"ready":true/);
  } catch (error) {
    said.signal("SIGKILL");
    throw error;
  }
  return {
    said,
    ready: JSON.parse(said.stdout) as ReadyLine,
    async end() {
      said.child.kill("SIGTERM");
      expect(await said.ended()).toBe(0);
      rmSync(data, { recursive: true });
    },
    async [Symbol.asyncDispose]() {
      said.child.kill("SIGKILL");
      await said.ended();
    },
  };
}

test("a closed terminal does not end what nohup started, and what is killed is started again", async () => {
  const data = mkdtempSync(join(tmpdir(), "skein-unattended-"));
  await using cluster = await up(data, "0", nohup);
  const { said, ready } = cluster;
  const { pids, url } = ready;
  const first = [pids.master, ...pids.workers.map(({ pid }) => pid)];
  for (const pid of [said.child.pid ?? 0, ...first]) process.kill(pid, "SIGHUP");
  for (const pid of first) process.kill(pid, "SIGKILL");
  await hears(said, /The master is running again/);
  await hears(said, /The worker \S+ is running again/);
  // The address and the token are unchanged.
  const run = new Said(["run", "--url", url, "--data", data, "--", "echo", "hi"]);
  expect([await run.ended(), run.stdout]).toEqual([0, "hi\n"]);
  await cluster.end();
});

test("kill -9 of a slot, the worker, the master or `skein up` under load loses and doubles no outcome", async () => {
  const data = mkdtempSync(join(tmpdir(), "skein-unattended-"));
  await using first = await up(data);
  const { url, pids } = first.ready;
  const token = readFileSync(join(data, "token"), "utf8").trim();
  await using skein = await connect({ url, token });
  for (const victim of ["slot", ...pids.workers.map(({ pid }) => pid), pids.master] as const) {
    const load = await startLoad(skein);
    process.kill(victim === "slot" ? load.slot : victim, "SIGKILL");
    await load.finish(skein);
  }
  const load = await startLoad(skein);
  first.said.child.kill("SIGKILL");
  await using second = await up(data, new URL(url).port);
  await load.finish(skein);
  await second.end();
});

test("a cluster that npx started ends with npx", async () => {
  const data = mkdtempSync(join(tmpdir(), "skein-unattended-"));
  // Like npm, start the CLI through a shell that exits without signaling its child.
  const launcher = ["sh", "-c", '"$@" & wait', "sh"];
  const env = { npm_lifecycle_event: "npx", npm_lifecycle_script: "'skein'", _: "/usr/bin/npx" };
  const { said, ready } = await up(data, "0", { launcher, env });
  said.child.kill("SIGTERM");
  await until(() => !isAlive(ready.pids.master) && processesIn(data).length === 0);
  rmSync(data, { recursive: true });
});

test("a start at once after `skein up` was killed waits for what is ending", async () => {
  const data = mkdtempSync(join(tmpdir(), "skein-unattended-"));
  await using first = await up(data);
  const { port } = new URL(first.ready.url);
  first.said.child.kill("SIGKILL");
  await using second = await up(data, port);
  expect(second.ready.url).toBe(first.ready.url);
  await second.end();
});

test.skipIf(process.getuid?.() !== 0)(
  "other users read nothing in a directory that was there before [only root can be another user]",
  async () => {
    const data = mkdtempSync(join(tmpdir(), "skein-unattended-"));
    chmodSync(data, 0o755);
    await using cluster = await up(data);
    const run = new Said(["run", "--data", data, "--", "echo", "secret"]);
    expect(await run.ended()).toBe(0);
    const found = spawnSync("find", [data, "-type", "f", "-readable"], {
      uid: 65_534,
      gid: 65_534,
      encoding: "utf8",
    });
    expect(found.stdout).toBe("");
    await cluster.end();
  },
);

test.skipIf(!mayBoot || !mayPlugIn)(
  "a power cut right after the first start leaves the token as it was (needs root, namespaces and loop devices)",
  async () => {
    await using disk = LoopDisk.make(64);
    const data = join(disk.path, "data");
    const start = async (machine: Machine) => {
      const said = machine.start(["up", "--data", data, "--workers", "0"]);
      await hears(said, /First job/);
      return readFileSync(join(data, "token"), "utf8");
    };
    await using first = await Machine.boot();
    const token = await start(first);
    expect(token).toMatch(/^\S{43}\n$/);
    await first.powerOff();
    await disk.losePower();
    disk.mount();
    await using second = await Machine.boot();
    expect(await start(second)).toBe(token);
  },
);
