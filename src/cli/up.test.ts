// `skein up` and what runs on it, as real processes of the compiled CLI.

import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { delay } from "../lib/abort.ts";
import type { MastersView } from "../protocol/masters/master-views.ts";

const main = fileURLToPath(new URL("../../dist/cli/main.js", import.meta.url));
const { SKEIN_URL: _url, SKEIN_TOKEN: _token, ...plainEnv } = process.env;

let folder = "";
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), "skein-up-test-"));
  const module =
    'import { defineTask } from "skein";\n' +
    'export const square = defineTask({ name: "square", run: async (n) => {\n' +
    "  if (n === 13) throw new RangeError(`no luck with ${n}`);\n" +
    "  return n * n;\n" +
    "} });\n";
  await writeFile(join(folder, "square.ts"), module);
});
afterAll(() => rm(folder, { recursive: true, force: true }));

describe("a cluster on this machine", () => {
  test("runs commands and maps, and leaves nothing behind", async () => {
    await using up = await startUp("a", ["--workers", "2"]);
    expect(up.ready.pids.workers.map(({ id }) => id.slice(-2))).toEqual(["-1", "-2"]);

    const ran = await skein("a", ["run", "--", "sh", "-c", "echo hi; echo oh >&2; exit 3"]);
    expect(ran).toMatchObject({ code: 3, stdout: "hi\n" });
    expect(ran.stderr).toMatch(/^oh\n.* job [0-9a-f]{8} failed: exit code 3 after /);

    const mapped = await skein("a", ["map", join(folder, "square.ts"), "--input", "1..12"]);
    const squares = Array.from({ length: 12 }, (_, i) => `${(i + 1) ** 2}\n`).join("");
    expect(mapped).toEqual({ code: 0, stdout: squares, stderr: "" });

    const failing = await skein("a", ["map", join(folder, "square.ts"), "--input", "12..14"]);
    expect(failing).toMatchObject({ code: 1, stdout: "144\nnull\n196\n" });
    expect(failing.stderr).toContain("/1 failed: RangeError: no luck with 13");

    const jobs = JSON.parse((await skein("a", ["job", "list", "--json"])).stdout);
    expect(jobs).toMatchObject({ apiVersion: "skein/v1", total: 3 });

    up.child.kill("SIGTERM");
    expect(await up.exit()).toBe(0);
    expect(up.pids().filter(isAlive)).toEqual([]);
  });

  test("passes a worker's options to each of its workers", async () => {
    const flags = "--workers 2 --id desk --cpus 3 --label zone=east --pool lab --idle-exit 1h";
    await using up = await startUp("options", flags.split(" "));
    const { items } = JSON.parse((await skein("options", ["worker", "list", "--json"])).stdout);
    const offer = { id: expect.stringMatching(/^desk-\d$/), labels: { zone: "east" }, pool: "lab" };
    expect(items).toMatchObject([offer, offer]);
    expect((await skein("options", ["worker", "list"])).stdout).toMatch(/ 0\/3 [^]* 0\/3 /);
    up.child.kill("SIGTERM");
    expect(await up.exit()).toBe(0);
  });

  test("dies with its owner, and with `up` itself, however that dies", async () => {
    await using owned = await startUp("b", ["--exit-with-stdin", "--remove-data"]);
    owned.child.stdin.end();
    expect(await owned.exit()).toBe(0);
    expect(existsSync(join(folder, "b"))).toBe(false);
    await using killed = await startUp("b", []);
    killed.child.kill("SIGKILL");
    await killed.exit();
    await expect.poll(() => killed.pids().filter(isAlive)).toEqual([]);
  });

  test("lets running tasks end on Ctrl-C, and resumes where it stopped", async () => {
    await using up = await startUp("c", []);
    const running = start("c", ["run", "--", "sh", "-c", "echo go; sleep 3; echo done"]);
    const ran = ranOf(running);
    await once(running.stdout, "data");
    up.child.kill("SIGINT");
    expect(await ran).toMatchObject({ code: 0, stdout: "go\ndone\n" });
    expect(await up.exit()).toBe(0);
    await using again = await startUp("c", []);
    const { stdout } = await skein("c", ["job", "list", "--json"]);
    expect(JSON.parse(stdout)).toMatchObject({ total: 1, items: [{ state: "succeeded" }] });
    again.child.kill("SIGTERM");
    expect(await again.exit()).toBe(0);
  });

  test("ends at once on the second Ctrl-C", async () => {
    await using up = await startUp("d", []);
    const { stdout } = await skein("d", ["run", "-d", "--", "sleep", "60"]);
    expect(stdout).toMatch(/^[0-9a-f]{16}\n$/);
    await delay(500);
    up.child.kill("SIGINT");
    await delay(300);
    up.child.kill("SIGINT");
    expect(await up.exit()).toBe(130);
    expect(up.pids().filter(isAlive)).toEqual([]);
  });

  test("says who died, and how to start it again", async () => {
    await using up = await startUp("e", ["--no-restart"]);
    const [worker] = up.ready.pids.workers;
    process.kill(worker?.pid ?? 0, "SIGKILL");
    await up.says(/The worker \S+ \(pid \d+\) exited: killed by SIGKILL/);
    await up.says(/skein worker --data \S+ --id /);
    const second = await skein("e", ["up", "--data", join(folder, "e"), "--port", "0"]);
    expect(second).toMatchObject({ code: 5 });
    expect(second.stderr).toContain("is already running in");
    const port = new URL(up.ready.url).port;
    const busy = await skein("f", ["up", "--data", join(folder, "f"), "--port", port]);
    expect(busy).toMatchObject({ code: 5 });
    expect(busy.stderr).toContain(`Port ${port} on 127.0.0.1 is in use`);
  });
});

describe("a cluster of three masters", () => {
  test("says who died and how to start it again, works on, and ends without an election", async () => {
    await using up = await startUp("g", ["--masters", "3", "--no-restart"]);
    expect(up.ready.masters.map(({ id }) => id)).toEqual(["m1", "m2", "m3"]);
    const leaderIn = async () => {
      const { stdout } = await skein("g", ["master", "list", "--json"]);
      const { items, term } = JSON.parse(stdout) as MastersView;
      return { id: items.find(({ state }) => state === "leading")?.id, term };
    };
    const before = await leaderIn();
    const dead = up.ready.masters.find(({ id }) => id === before.id);
    process.kill(dead?.pid ?? 0, "SIGKILL");
    await up.says(new RegExp(`The master ${before.id} \\(pid \\d+\\) exited: killed by SIGKILL`));
    await up.says(new RegExp(`skein master --data \\S+ --id ${before.id} --port \\d+`));
    expect(await skein("g", ["run", "--", "echo", "hi"])).toMatchObject({
      code: 0,
      stdout: "hi\n",
    });
    const after = await leaderIn();
    expect(after.id).not.toBe(before.id);
    const { stdout } = await skein("g", ["status"]);
    expect(stdout).toContain("Can lose 1 of 2 masters, but no machine");

    up.child.kill("SIGTERM");
    expect(await up.exit()).toBe(0);
    expect(up.pids().filter(isAlive)).toEqual([]);
    // The term rises by exactly one, which shows that there was no election during shutdown.
    await using again = await startUp("g", []);
    expect((await leaderIn()).term).toBe(after.term + 1);
    again.child.kill("SIGTERM");
    expect(await again.exit()).toBe(0);
  });
});

interface Ran {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

function start(name: string, args: readonly string[]): ChildProcessWithoutNullStreams {
  const env = { ...plainEnv, SKEIN_DATA: join(folder, name) };
  return spawn(process.execPath, [main, ...args], { env });
}

function skein(name: string, args: readonly string[]): Promise<Ran> {
  return ranOf(start(name, args));
}

async function ranOf(child: ChildProcessWithoutNullStreams): Promise<Ran> {
  child.stdin.end();
  let stdout = "";
  let stderr = "";
  child.stdout.on("data", (chunk) => (stdout += String(chunk)));
  child.stderr.on("data", (chunk) => (stderr += String(chunk)));
  const code = await new Promise<number | null>((resolve) => child.once("close", resolve));
  return { code, stdout, stderr };
}

interface ReadyLine {
  readonly url: string;
  readonly masters: readonly { readonly id: string; readonly pid: number }[];
  readonly pids: {
    readonly master: number;
    readonly workers: readonly { readonly id: string; readonly pid: number }[];
  };
}

async function startUp(name: string, more: readonly string[]) {
  const child = start(name, ["up", "--port", "0", "--json", ...more]);
  const exited = new Promise<number | null>((resolve) => child.once("close", resolve));
  let stderr = "";
  child.stderr.on("data", (chunk) => (stderr += String(chunk)));
  const line = await new Promise<string>((resolve, reject) => {
    child.stdout.once("data", (chunk) => resolve(String(chunk)));
    void exited.then((code) => reject(new Error(`up ended with ${code}: ${stderr}`)));
  });
  const ready = JSON.parse(line) as ReadyLine;
  return {
    child,
    ready,
    exit: () => exited,
    pids: () => [...ready.masters, ...ready.pids.workers].map(({ pid }) => pid),
    says: (pattern: RegExp) => expect.poll(() => stderr).toMatch(pattern),
    [Symbol.asyncDispose]: async () => {
      child.kill("SIGKILL");
      await exited;
    },
  };
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
