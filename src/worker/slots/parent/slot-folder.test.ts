import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { cpSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { createLog } from "../../../lib/log.ts";
import { startTime } from "../../../lib/proc.ts";
import { endReasons } from "../../../protocol/model.ts";
import { storedBit } from "../../../protocol/outcome-block.ts";
import { beginPlacing } from "../common/placed-files.ts";
import { shortFolder } from "../common/short-folder.ts";
import type { SentAttempt } from "./attempt-queue.ts";
import { commandItem } from "./command-items.ts";
import { storedItem, type StoreContext } from "./outcome-items.ts";
import { killLeftovers, removeFiles, takeSlotFile } from "./slot-folder.ts";

const isRoot = process.getuid?.() === 0;
const nobody = 65_534;

let dataDir: string;
let slot: string;
let lines: string[];
const log = createLog({ level: "warn", write: (line) => void lines.push(line) });

beforeEach(() => {
  // Root may remove anything; a worker that is not root may not.
  if (isRoot) process.seteuid?.(nobody);
  dataDir = mkdtempSync(join(tmpdir(), "skein-folder-"));
  slot = join(dataDir, "slots", `1-${randomBytes(8).toString("hex")}`);
  mkdirSync(slot, { recursive: true });
  lines = [];
});
afterEach(() => {
  chmodSync(join(dataDir, "slots"), 0o755);
  if (isRoot) process.seteuid?.(0);
  rmSync(dataDir, { recursive: true, force: true });
});

describe("folders that a task made read-only", () => {
  /** Creates a read-only tree like Go's module cache. */
  const leaveCache = (): void => {
    const module = join(slot, "a1", "pkg", "yaml@v3");
    mkdirSync(module, { recursive: true });
    writeFileSync(join(module, "yaml.go"), "package yaml");
    for (const folder of [module, join(slot, "a1", "pkg")]) chmodSync(folder, 0o555);
  };

  test("are removed with all else that it left", async () => {
    leaveCache();
    await removeFiles(join(slot, "a1"), log);
    expect(existsSync(join(slot, "a1"))).toBe(false);
    expect(lines).toEqual([]);
  });

  test("are removed by the next worker if theirs died", () => {
    leaveCache();
    killLeftovers(dataDir, log);
    expect(readdirSync(join(dataDir, "slots"))).toEqual([]);
    expect(lines).toEqual([]);
  });
});

describe("the files of a command whose worker died", () => {
  const leave = (...names: string[]): void => {
    for (const name of names) {
      mkdirSync(dirname(join(slot, name)), { recursive: true });
      writeFileSync(join(slot, name), name);
    }
  };
  const keptTexts = () =>
    readdirSync(join(dataDir, "kept"), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => readFileSync(join(parentPath, name), "utf8"))
      .sort();

  test("are kept by the next worker, however far they had been handed over", async () => {
    const written = ["a1/out/a.gz", "a2/work/model", "output-3-0", "output-4-0"];
    leave(
      ...written,
      "a7/work/half-placed",
      "a5/input.json",
      "a5/tmp/scratch",
      "mirror-1/input",
      "result-6",
    );
    beginPlacing(join(slot, "a7"));
    await takeSlotFile(slot, "output-4-0");
    await takeSlotFile(slot, "result-6");
    killLeftovers(dataDir, log);
    expect(keptTexts()).toEqual(written);
    expect(readdirSync(join(dataDir, "slots"))).toEqual([]);
    expect(lines).toEqual(written.map(() => expect.stringContaining(join(dataDir, "kept"))));
  });

  test("are kept if it has removed $SKEIN_INPUT", () => {
    leave("a1/work/model");
    killLeftovers(dataDir, log);
    expect(keptTexts()).toEqual(["a1/work/model"]);
  });

  test.runIf(process.platform === "linux")("are kept if their names are not UTF-8", () => {
    leave("a1/input.json");
    mkdirSync(join(slot, "a1", "out"));
    writeFileSync(Buffer.from(join(slot, "a1", "out", "café"), "latin1"), "");
    killLeftovers(dataDir, log);
    expect(readdirSync(join(dataDir, "kept", basename(slot), "a1", "out"))).toHaveLength(1);
  });

  test("stay in place until they can be kept", () => {
    leave("a1/out/a.gz");
    writeFileSync(join(dataDir, "kept"), "");
    killLeftovers(dataDir, log);
    rmSync(join(dataDir, "kept"));
    killLeftovers(dataDir, log);
    expect(keptTexts()).toEqual(["a1/out/a.gz"]);
  });
});

describe("a process that an earlier worker wrote down", () => {
  const leave = async (more: object, cookie = slot.slice(-16), isApp = false) => {
    const env = { ...process.env, SKEIN_SLOT: cookie, SKEIN_SLOT_FOLDER: isApp ? slot : undefined };
    // Nobody but root can read the environment of a process whose effective user differs from its real one.
    if (isRoot) process.seteuid?.(0);
    const left = spawn("sh", ["-c", "echo; read _"], {
      detached: true,
      env,
      cwd: isApp ? dataDir : slot,
    });
    await once(left.stdout, "data");
    const group = left.pid ?? 0;
    const record = { group, start: startTime(group), cookie, ...more };
    writeFileSync(join(slot, "group.json"), JSON.stringify(record));
    return left;
  };

  test("is killed, also if that worker did not write down the boot", async () => {
    await leave({});
    expect(killLeftovers(dataDir, log)).toBe(1);
  });

  test.runIf(process.platform === "linux")(
    "is left alone if a task has put it into the record (needs /proc)",
    async () => {
      const left = await leave({}, "c".repeat(16));
      expect(killLeftovers(dataDir, log)).toBe(0);
      expect(left.kill()).toBe(true);
    },
  );

  test.runIf(process.platform === "linux").each([
    ["this version", () => leave({ folder: slot })],
    ["0.8.0", () => leave({})],
    ["0.8.0 with an app", () => leave({}, undefined, true)],
  ])("survives the worker of a copy, but not a move, in %s (needs /proc)", async (_, start) => {
    await start();
    const short = shortFolder(slot.slice(-16));
    mkdirSync(short, { recursive: true });
    const other = join(dataDir, "other");
    const otherSlot = slot.replace(dataDir, other);
    cpSync(slot, otherSlot, { recursive: true });
    mkdirSync(join(other, "devices"));
    writeFileSync(join(other, "devices", slot.slice(-16)), "{}");
    expect(killLeftovers(other, log)).toBe(0);
    expect(readdirSync(join(other, "devices"))).toEqual([]);
    expect(existsSync(short)).toBe(true);
    renameSync(slot, otherSlot);
    expect(killLeftovers(other, log)).toBe(1);
  });

  test("is another's after a reboot, though its pid and start time are the same", async () => {
    const left = await leave({ boot: "another" });
    expect(killLeftovers(dataDir, log)).toBe(0);
    expect(left.kill()).toBe(true);
  });
});

describe("files that cannot be removed", () => {
  const job = { code: { kind: "function" } };
  const entry = { job, given: { task: 5, attempt: 1 }, logBytes: 0 } as SentAttempt;
  const context: StoreContext = {
    get folder() {
      return slot;
    },
    workerId: "w1",
    files: () => expect.unreachable(),
    storeResult: () => {
      keep();
      return Promise.resolve({ hash: "a".repeat(64), size: 3 });
    },
    forgetResults: () => {},
    log,
    isForced: () => false,
    cancelled: () => undefined,
    wishes: {},
  };
  const said = { seq: 1, micros: 1 };
  const keep = (): void => chmodSync(join(dataDir, "slots"), 0o555);

  test("do not keep a worker from starting", () => {
    keep();
    expect(killLeftovers(dataDir, log)).toBe(0);
    expect(lines).toHaveLength(1);
  });

  test("do not spoil the outputs of a command", async () => {
    const file = join(slot, "output-1-0");
    writeFileSync(file, "1");
    const outputs = { ...said, kind: "outputs", stdout: "", folder: slot } as const;
    const item = await commandItem(entry, { ...outputs, files: [{ name: "out", file }] }, context);
    expect(item).toMatchObject({ task: 5, code: endReasons.succeeded.code });
    item.files?.remove();
    expect(lines).toHaveLength(1);
  });

  test("do not spoil a large result", async () => {
    const file = join(slot, "result-1");
    writeFileSync(file, "1");
    const item = await storedItem(entry, { ...said, kind: "value", value: { file } }, context);
    expect(item).toMatchObject({ task: 5, code: storedBit });
    expect(lines).toHaveLength(1);
  });
});
