import { closeSync, mkdirSync, mkdtempSync, openSync, readdirSync, readFileSync } from "node:fs";
import { cpSync, rmSync, statSync, symlinkSync, writeFileSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { prepareFolder } from "./folder.ts";
import { readLaunched, recordLaunched, runningLaunched } from "./launched.ts";
import { boundLog, reasonToExit, type Situation } from "./lifetime.ts";
import { isOlder } from "../../lib/version.ts";
import { masterEnv } from "./start.ts";

let dir: string;
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "skein-launcher-"))));
afterEach(() => rmSync(dir, { recursive: true }));

const { launchedIdleMs: idleMs, launchedTestIdleMs: testIdleMs, launchedLeaveMs: leaveMs } = limits;

test.each<[string, Situation]>([
  ["between two starts of the application", { unusedMs: idleMs - 1 }],
  ["between two tests", { unusedMs: testIdleMs - 1, owner: "running" }],
  ["for another test than the one that started it", { unusedMs: 0, owner: "exited" }],
  ["for a worker that drains", { unusedMs: 0, terminated: { sinceMs: 1, hasHosted: true } }],
])("a launched master stays %s", (_, situation) => {
  expect(reasonToExit(situation)).toBeUndefined();
});

test.each<[string, Situation]>([
  ["without clients", { unusedMs: idleMs }],
  ["sooner in a long test suite", { unusedMs: testIdleMs, owner: "running" }],
  ["with its test", { unusedMs: 1, owner: "exited" }],
  ["after its last hosted worker", { unusedMs: 0, terminated: { sinceMs: 1, hasHosted: false } }],
  ["if a worker never leaves", { unusedMs: 0, terminated: { sinceMs: leaveMs, hasHosted: true } }],
])("a launched master exits %s", (_, situation) => {
  expect(reasonToExit(situation)).toBeDefined();
});

test("a full log moves aside, and the next line begins the file", () => {
  const file = join(dir, "master.log");
  const descriptor = openSync(file, "a");
  for (const text of ["a".repeat(limits.launchedLogBytesMax - 1), "b", "c"]) {
    writeSync(descriptor, text);
    boundLog(descriptor, file);
  }
  closeSync(descriptor);
  expect(readFileSync(file, "utf8")).toBe("c");
  expect(statSync(`${file}.1`).size).toBe(limits.launchedLogBytesMax);
});

test("versions are ordered by their numbers, and a prerelease comes before its release", () => {
  const order = ["0.7.0", "0.8.0-rc.2", "0.8.0-rc.10", "0.8.0", "0.8.1", "0.10.0", "1.0.0"];
  for (const [i, one] of order.entries()) {
    expect(order.filter((other) => isOlder(other, one))).toEqual(order.slice(0, i));
  }
});

test("the folder becomes private and hidden from Git", () => {
  const data = join(dir, "jobs");
  mkdirSync(data, 0o755);
  prepareFolder(data);
  expect(statSync(data).mode & 0o777).toBe(0o700);
  expect(readFileSync(join(data, ".gitignore"), "utf8")).toBe("*\n");
});

test("a folder with the user's own files is refused and left as it is", () => {
  writeFileSync(join(dir, "server.js"), "");
  expect(() => prepareFolder(dir)).toThrow(/contains other files, such as server.js/);
  expect(readdirSync(dir)).toEqual(["server.js"]);
});

test("a folder that cannot be created is named with the cause", () => {
  writeFileSync(join(dir, "file"), "");
  const data = join(dir, "file", ".skein");
  expect(() => prepareFolder(data)).toThrow(`${data} cannot be written (ENOTDIR)`);
});

test("the master of a folder is also that of a link to it, but not that of a copy", () => {
  const [data, link, copy] = [join(dir, "data"), join(dir, "link"), join(dir, "copy")];
  prepareFolder(data);
  recordLaunched(data, process.pid);
  symlinkSync(data, link);
  cpSync(data, copy, { recursive: true });
  expect(runningLaunched(link)?.pid).toBe(process.pid);
  expect(runningLaunched(copy)).toBeUndefined();
});

test.skipIf(process.platform !== "linux")(
  "another process with the recorded pid is not taken for the master (needs Linux)",
  () => {
    prepareFolder(dir);
    recordLaunched(dir, process.pid);
    expect(runningLaunched(dir)?.pid).toBe(process.pid);
    const record = { ...readLaunched(dir), birth: "in another container" };
    writeFileSync(join(dir, "launcher", "master"), JSON.stringify(record));
    expect(runningLaunched(dir)).toBeUndefined();
  },
);

test("a path that SQLite cannot open is refused as too long", () => {
  const long = join(dir, ...Array.from({ length: 5 }, () => "x".repeat(100)));
  expect(() => prepareFolder(long)).toThrow("too long for SQLite");
});

test("the master gets the application's SKEIN_MASTER_MEMORY, and a heap that is large enough", () => {
  const own = { SKEIN_TOKEN: "t", NODE_OPTIONS: "--inspect" };
  const envWith = (size: string) => masterEnv({ ...own, SKEIN_MASTER_MEMORY: size });
  expect(envWith("400MiB")).toEqual({ MALLOC_ARENA_MAX: "2", SKEIN_MASTER_MEMORY: "400MiB" });
  expect(envWith("64GiB")["NODE_OPTIONS"]).toBe("--max-old-space-size=65536");
  expect(() => envWith("lots")).toThrow("SKEIN_MASTER_MEMORY is not valid");
});
