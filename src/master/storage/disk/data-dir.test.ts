import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { afterEach, beforeEach, expect, test } from "vitest";
import { sayEnding } from "../../../lib/files/file-lock.ts";
import { runnableFile } from "../../../lib/thread.ts";
import { openDataDir } from "./data-dir.ts";

let root: string;
const children: ChildProcess[] = [];

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "skein-data-"));
});
afterEach(() => {
  for (const child of children.splice(0)) child.kill("SIGKILL");
  rmSync(root, { recursive: true });
});

/** Starts a process that opens and holds the directory. It prints "has it" or the error. */
async function starter(): Promise<{ readonly child: ChildProcess; readonly said: string }> {
  const module = pathToFileURL(runnableFile(new URL("./data-dir.ts", import.meta.url)));
  const code = `
    import { openDataDir } from ${JSON.stringify(module.href)};
    try { await openDataDir(${JSON.stringify({ root, id: "m1", graceMs: 0 })}); console.log("has it"); }
    catch (error) { console.log(error.message); }
    setInterval(() => {}, 1_000);
  `;
  const args = ["--input-type=module", "-e", code];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
  children.push(child);
  const [said] = (await once(createInterface({ input: child.stdout }), "line")) as [string];
  return { child, said };
}

test("of masters that start at once over what a dead one left, one has the directory", async () => {
  mkdirSync(join(root, "masters", "m1"), { recursive: true });
  writeFileSync(join(root, "masters", "m1", "lock"), "999999 1\n");
  const all = await Promise.all(Array.from({ length: 6 }, starter));
  expect(all.filter(({ said }) => said === "has it")).toHaveLength(1);
});

test("the directory of a living master is refused with its name, and free once it is killed", async () => {
  const { child } = await starter();
  await expect(open("m1")).rejects.toThrow(`process ${child.pid} on `);
  child.kill("SIGKILL");
  await once(child, "exit");
  (await open("m1")).release();
});

test("a process id that means nothing here, as in another container, makes no lock stale", async () => {
  await starter();
  for (const pid of [999_999, process.pid]) {
    writeFileSync(join(root, "masters", "m1", "lock"), `${pid} \n`);
    await expect(open("m1")).rejects.toThrow(/A master is already running in/);
  }
});

test("a master that has let go takes nothing from the next one", async () => {
  const first = await open("m1");
  first.release();
  const second = await open("m1");
  second.publish("http://127.0.0.1:1");
  first.release();
  expect(readFileSync(join(root, "masters", "m1", "address"), "utf8")).toBe("http://127.0.0.1:1\n");
  await expect(open("m1")).rejects.toThrow(/is already running in/);
  second.release();
});

test("a start waits for an earlier master that is ending, and says so", async () => {
  const first = await open("m1");
  sayEnding();
  const waits: string[] = [];
  const second = openDataDir({ root, id: "m1", graceMs: 0, onWait: (by) => waits.push(by) });
  await expect.poll(() => waits).toEqual([`process ${process.pid} on ${hostname()}`]);
  first.release();
  (await second).release();
});

test("a token that is given wins over the directory's, and is written where there is none", async () => {
  const given = "x".repeat(40);
  const first = await open("m1", given);
  expect(first).toMatchObject({ token: given, tokenDiffers: false });
  expect(readFileSync(join(root, "token"), "utf8")).toBe(`${given}\n`);
  const second = await open("m2", "y".repeat(40));
  expect(second).toMatchObject({ token: "y".repeat(40), tokenDiffers: true });
  const third = await open("m3");
  expect(third.token).toBe(given);
  await expect(open("m4", "short")).rejects.toThrow(/SKEIN_TOKEN has fewer/);
  for (const dir of [first, second, third]) dir.release();
});

test("a token file that a power cut left empty gets one new token, whoever starts first", async () => {
  for (const left of ["", "\0".repeat(44)]) {
    writeFileSync(join(root, "token"), left);
    const all = await Promise.all(["m1", "m2", "m3"].map((id) => open(id)));
    expect(new Set(all.map(({ token }) => token)).size).toBe(1);
    expect(readFileSync(join(root, "token"), "utf8")).toBe(`${all[0]?.token}\n`);
    expect(all.some(({ tokenRepaired }) => tokenRepaired)).toBe(true);
    for (const dir of all) dir.release();
  }
});

test("an empty token file is not replaced while another master lives with the old token", async () => {
  const first = await open("m1");
  first.publish("http://127.0.0.1:1");
  writeFileSync(join(root, "token"), "");
  await expect(open("m2")).rejects.toThrow(/is empty, and master m1 is running/);
  first.release();
});

test("a token that somebody wrote is never replaced, however short it is", async () => {
  writeFileSync(join(root, "token"), "secret\n");
  await expect(open("m1")).rejects.toThrow(/fewer than 32 characters/);
  expect(readFileSync(join(root, "token"), "utf8")).toBe("secret\n");
});

test("masters of one directory find each other's addresses", async () => {
  const first = await open("m1");
  const second = await open("m2");
  first.publish("http://127.0.0.1:1");
  expect([first.others(), second.others()]).toEqual([[], ["http://127.0.0.1:1"]]);
  await expect(open("m2")).rejects.toThrow(/as m2: process/);
  await expect(open("../m3")).rejects.toThrow(/not a valid master id/);
  first.release();
  expect(second.others()).toEqual([]);
  second.release();
});

test("what was made for all to read is its owner's alone after a start", async () => {
  const old = ["journal.db", "journal.db-wal", "journal.db-shm"];
  for (const name of old) writeFileSync(join(root, name), "", { mode: 0o644 });
  mkdirSync(join(root, "masters", "m1"), { recursive: true, mode: 0o755 });
  const dir = await open("m1");
  const modes = ["token", "masters", "masters/m1", ...old].map((name) => modeOf(join(root, name)));
  expect(modes).toEqual([0o600, 0o700, 0o700, 0o600, 0o600, 0o600]);
  dir.release();
});

function open(id: string, token?: string) {
  return openDataDir({ root, id, token, graceMs: 0 });
}

function modeOf(path: string): number {
  return statSync(path).mode & 0o777;
}
