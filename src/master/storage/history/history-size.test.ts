import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { createLog, silentLog } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import type { StatusView } from "../../../protocol/views.ts";
import { startMaster } from "../../master.ts";
import { retentionOf } from "./history-size.ts";

let dir: string;
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "skein-history-size-"))));
afterEach(() => rmSync(dir, { recursive: true }));

async function spaceAfterStart(historyBytes?: number): Promise<number> {
  await using master = await startMaster({ dataDir: dir, port: 0, log: silentLog, historyBytes });
  const headers = { authorization: `Bearer ${master.token}` };
  return await vi.waitUntil(async () => {
    const response = await fetch(`${master.url}/v1/status`, { headers });
    return ((await response.json()) as StatusView).history?.bytesMax;
  }, 20_000);
}

test("a master that is started without a size keeps the one that it had", async () => {
  expect(await spaceAfterStart(20e9)).toBe(20e9);
  expect(await spaceAfterStart()).toBe(20e9);
});

test("a later size replaces the remembered one, and without the file the default holds", () => {
  retentionOf(dir, 20e9, silentLog);
  retentionOf(dir, 1e9, silentLog);
  expect(retentionOf(dir, undefined, silentLog)).toEqual({ ms: Infinity, bytes: 1e9 });
  rmSync(join(dir, "history-size"));
  const usual = { ms: limits.historyMs, bytes: limits.historyBytesMax };
  expect(retentionOf(dir, undefined, silentLog)).toEqual(usual);
});

test.each(["", "20GiB", "20"])("the file's text %j cuts nothing, and a size mends it", (text) => {
  writeFileSync(join(dir, "history-size"), text);
  expect(() => retentionOf(dir, undefined, silentLog)).toThrow("does not contain a valid size");
  retentionOf(dir, 1e9, silentLog);
  expect(retentionOf(dir, undefined, silentLog).bytes).toBe(1e9);
});

test("a size that cannot be written still holds, so that it can make room on a full disk", () => {
  let warned = "";
  const log = createLog({ level: "warn", write: (line) => void (warned += line) });
  mkdirSync(join(dir, "history-size.draft"));
  expect(retentionOf(dir, 1e9, log).bytes).toBe(1e9);
  expect(warned).toContain("pass --history again");
});
