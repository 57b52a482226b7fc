import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { appendFile, type FileHandle } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { ConservativeClock } from "../../lib/conservative-clock.ts";
import { silentLog } from "../../lib/log.ts";
import { limits } from "../../protocol/limits.ts";
import { LogRecordReader } from "../../protocol/log-record.ts";
import { AttemptLogs } from "./attempt-logs.ts";
import { readLog, type LogFilePart, type LogQuery } from "./log-reader.ts";
import { removeOldLogs } from "./log-retention.ts";

const job = "0123456789abcdef";
let dataDir: string;
let logs: AttemptLogs;
let held: boolean;

beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), "skein-logs-"));
  logs = new AttemptLogs({ dataDir, log: silentLog });
  held = true;
});
afterEach(async () => {
  await logs.close();
  rmSync(dataDir, { recursive: true, force: true });
});

function print(text: string, stream: "stdout" | "stderr" = "stdout"): number {
  return logs.append(job, 3, 1, { stream, bytes: Buffer.from(text) });
}

function end(): void {
  held = false;
  logs.ended(job, 3, 1);
}

function reading(query: Partial<LogQuery> = {}) {
  const parts: LogFilePart[] = [];
  const records = new LogRecordReader();
  let text = "";
  const all: LogQuery = {
    job,
    task: 3,
    attempt: 1,
    stream: "both",
    from: 0,
    follow: false,
    ...query,
  };
  const onPart = (part: LogFilePart) => {
    parts.push(part);
    for (const { stream, bytes } of records.push(part.bytes)) {
      text += `${stream === "stderr" ? "!" : ""}${Buffer.from(bytes).toString()}`;
    }
  };
  const stop = readLog(all, onPart, { logs, isHeld: () => held });
  return {
    stop,
    parts,
    text: () => text,
    ended: () => until(() => parts.at(-1)?.end === true),
    until: (wanted: string) => until(() => text === wanted),
  };
}

async function until(condition: () => boolean): Promise<void> {
  const deadline = performance.now() + 10_000;
  while (!condition()) {
    if (performance.now() > deadline) throw new Error("timed out");
    await new Promise((resolve) => setTimeout(resolve, 2));
  }
}

describe.each([
  ["in a shared segment", 1_000],
  ["that outgrows its segment", 25],
  ["in a file of its own", 0],
])("a log %s", (_, shortBytesMax) => {
  beforeEach(() => {
    logs = new AttemptLogs({ dataDir, log: silentLog, bytesMax: 100, shortBytesMax });
  });

  test("is read by the next worker in this directory", async () => {
    for (const text of ["a\n", "b\n", "c\n"]) {
      print(text);
      await logs.flushed();
    }
    end();
    await logs.close();
    logs = new AttemptLogs({ dataDir, log: silentLog });
    const read = reading();
    await read.ended();
    expect([read.text(), read.parts.at(-1)?.problem]).toEqual(["a\nb\nc\n", undefined]);
  });

  test("goes on where it ended when its process prints much later", async () => {
    const log = logs.of({ job, task: 3, attempt: 1 });
    const say = (text: string) => logs.print(log, { stream: "stdout", bytes: Buffer.from(text) });
    say("a\n");
    end();
    await logs.flushed();
    // This instance has never heard of the log, like one that has forgotten it.
    await logs.close();
    logs = new AttemptLogs({ dataDir, log: silentLog, shortBytesMax });
    say("late\n");
    end();
    await logs.close();
    logs = new AttemptLogs({ dataDir, log: silentLog });
    const read = reading();
    await read.ended();
    expect(read.text()).toBe("a\nlate\n");
  });

  test("is read as it was printed, both streams in order", async () => {
    print("a\n");
    print("b\n", "stderr");
    print("c\n");
    end();
    const read = reading();
    await read.ended();
    expect(read.text()).toBe("a\n!b\nc\n");
  });

  test("is read of one stream, and on from where a reader stopped", async () => {
    print("a\n");
    print("b\n", "stderr");
    await logs.flushed();
    const first = reading({ stream: "stdout" });
    await first.ended();
    expect(first.text()).toBe("a\n");
    print("c\n", "stderr");
    print("d\n");
    end();
    const rest = reading({ stream: "stdout", from: first.parts.at(-1)?.next ?? -1 });
    await rest.ended();
    expect(rest.text()).toBe("d\n");
  });

  test("is followed from before its first line until its attempt has ended", async () => {
    const read = reading({ follow: true });
    await new Promise((resolve) => setTimeout(resolve, 20));
    print("one ");
    await read.until("one ");
    print("two");
    await read.until("one two");
    expect(read.parts.some((part) => part.end)).toBe(false);
    end();
    await read.ended();
  });

  test("is whole for who follows an attempt that ends before its output is on the disk", async () => {
    const early = reading({ follow: true });
    print("a\n");
    end();
    const late = reading({ follow: true });
    await Promise.all([early.ended(), late.ended()]);
    expect([early.text(), late.text()]).toEqual(["a\n", "a\n"]);
    expect([...early.parts, ...late.parts].map(({ problem }) => problem)).not.toContain(
      expect.any(String),
    );
  });

  test("followed of an attempt that printed nothing ends with it", async () => {
    const read = reading({ follow: true });
    await new Promise((resolve) => setTimeout(resolve, 20));
    end();
    await read.ended();
    expect(read.parts.at(-1)?.problem).toMatch(/printed nothing/);
  });

  test("that nobody has is said to be missing", async () => {
    held = false;
    const read = reading({ job: "../../../../etc" });
    await read.ended();
    expect(read.parts.at(-1)?.problem).toMatch(/no output is available/);
  });

  test("is no longer sent to a reader who stopped", async () => {
    const read = reading({ follow: true });
    print("one");
    await read.until("one");
    read.stop();
    print("two");
    end();
    await logs.flushed();
    await new Promise((resolve) => setTimeout(resolve, 30));
    expect(read.text()).toBe("one");
  });

  test("is cut at its limit, and one line says so", async () => {
    expect(print("x".repeat(90))).toBe(90);
    expect(print("y".repeat(20))).toBe(10);
    expect(print("z")).toBe(0);
    end();
    const read = reading();
    await read.ended();
    expect(read.text()).toMatch(/^x{90}y{10}!\n\[skein\] output truncated.*100 bytes\n$/);
  });

  describe("on a disk that was full", () => {
    let room: number;

    /** Writes only the bytes that fit, like a full disk. */
    async function append(file: string | FileHandle, bytes: Uint8Array): Promise<void> {
      const taken = bytes.subarray(0, room);
      room -= taken.length;
      await appendFile(file, taken);
      if (taken.length < bytes.length) throw new Error("ENOSPC: no space left on device");
    }

    beforeEach(() => {
      room = Infinity;
      logs = new AttemptLogs({ dataDir, log: silentLog, append, shortBytesMax });
    });

    test("goes on behind what was written whole, and says what is missing", async () => {
      print("a\n");
      await logs.flushed();
      room = 7;
      print("lost\n");
      await logs.flushed();
      room = Infinity;
      print("b\n");
      end();
      const read = reading();
      await read.ended();
      expect(read.text()).toMatch(/^a\n!\n\[skein\] output missing.*\nb\n$/);
      await logs.close();
      logs = new AttemptLogs({ dataDir, log: silentLog });
      const fromDisk = reading();
      await fromDisk.ended();
      expect(fromDisk.text()).toBe(read.text());
    });

    test("says so at its end, too", async () => {
      print("a\n");
      await logs.flushed();
      room = 7;
      print("lost\n");
      await logs.flushed();
      room = Infinity;
      end();
      const read = reading();
      await read.ended();
      expect(read.text()).toMatch(/^a\n!\n\[skein\] output missing.*\n$/);
    });

    test("ends when the disk stays full", async () => {
      print("a\n");
      await logs.flushed();
      room = 7;
      print("lost\n");
      end();
      const read = reading();
      await read.ended();
      expect([read.text(), logs.isOpen({ job, task: 3, attempt: 1 })]).toEqual(["a\n", false]);
    });
  });

  test("makes no file for an attempt that prints nothing", () => {
    end();
    expect(readdirSync(dataDir)).toEqual([]);
  });

  test("is kept when many attempts print at once", async () => {
    for (let task = 0; task < 200; task++) {
      for (const text of ["a", "b", "c"]) {
        logs.append(job, task, 1, { stream: "stdout", bytes: Buffer.from(text) });
      }
      logs.ended(job, task, 1);
    }
    held = false;
    await logs.flushed();
    expect(logs.isOpen({ job, task: 137, attempt: 1 })).toBe(false);
    const read = reading({ task: 137 });
    await read.ended();
    expect(read.text()).toBe("abc");
  });
});

describe("old logs", () => {
  const hour = 3_600_000;
  const now = Date.parse("2030-01-01T00:00:00Z");

  const kib = 1_024;

  /** Writes a log of incompressible bytes. */
  function logOf(name: string, bytes: number, hoursAgo: number, file = "0.1.log"): void {
    const folder = join(dataDir, "logs", name);
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, file), randomBytes(bytes));
    const at = (now - hoursAgo * hour) / 1_000;
    utimesSync(join(folder, file), at, at);
  }

  const remove = (spare: Record<string, string[]> = {}) =>
    removeOldLogs({
      folder: join(dataDir, "logs"),
      now,
      spare: new Map(Object.entries(spare).map(([name, files]) => [name, new Set(files)])),
      retention: { keepMs: 48 * hour, keepBytes: 1_000 * kib },
    });

  const left = () =>
    readdirSync(join(dataDir, "logs"), { recursive: true, encoding: "utf8" }).toSorted();

  test("go after their time, and the oldest first while there are too many", async () => {
    logOf("ancient", 10, 49);
    logOf("old", 600 * kib, 3);
    logOf("middle", 500 * kib, 2);
    logOf("new", 400 * kib, 1);
    expect(await remove()).toEqual(["ancient", "old"]);
    expect(left()).toEqual(["middle", "middle/0.1.log", "new", "new/0.1.log"]);
  });

  test("count as what they take of the disk, however short they are", async () => {
    for (let task = 0; task < 500; task++) logOf("short", 60, 1, `${task}.1.log`);
    expect(await remove()).toEqual(["short"]);
    expect(left().length).toBeLessThan(300);
  });

  test("stay while they are being written, but not the others of their job", async () => {
    logOf("long", 600 * kib, 4, "0.1.log");
    logOf("long", 600 * kib, 3, "1.1.log");
    logOf("long", 600 * kib, 2, "2.1.log");
    logOf("other", 100 * kib, 1);
    expect(await remove({ long: ["0.1.log"] })).toEqual(["long"]);
    expect(left()).toEqual(["long", "long/0.1.log", "other", "other/0.1.log"]);
  });

  test("of a job that prints now are known by name", () => {
    print("a".repeat(limits.logShortBytesMax));
    expect(logs.filesInUse()).toEqual(new Map([[job, new Set(["3.1.log"])]]));
  });

  test("stay when the clock is ahead for a moment, and go when it still says so after a day", async () => {
    let [wall, at] = [0, 0];
    const clock = new ConservativeClock({ now: () => at, wall: () => wall });
    const removeAt = (...times: [wall: number, at: number]) => {
      [wall, at] = times;
      return removeOldLogs({
        folder: join(dataDir, "logs"),
        now: wall,
        believed: clock.wall(),
        spare: new Map(),
      });
    };
    logOf("new", 10, 1);
    const days = (count: number) => count * 24 * hour;
    // At its start this worker has nothing to compare with.
    expect(await removeAt(now + days(40), 0)).toEqual([]);
    expect(await removeAt(now + hour, hour)).toEqual([]);
    expect(await removeAt(now + days(42), days(2))).toEqual([]);
    expect(left()).toEqual(["new", "new/0.1.log"]);
    expect(await removeAt(now + days(43), days(3))).toEqual(["new"]);
  });

  test("need no folder to be there", async () => {
    expect(await remove()).toEqual([]);
  });
});
