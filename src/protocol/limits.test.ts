// Checks that docs/reference/limits.md lists every limit with its value, and names only errors that exist. Its figures
// for bytes per task are checked in src/core/bytes-per-task.test.ts.

import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { isErrorCode } from "./errors.ts";
import { limits } from "./limits.ts";
import { endReasons } from "./model.ts";
import { pastLimits } from "./past/past-limits.ts";

const all = { ...limits, ...pastLimits };

const path = new URL("../../docs/reference/limits.md", import.meta.url);
/** The document without the padding in its tables. */
const document = readFileSync(path, "utf8").replaceAll(/ +/g, " ");

const grouped = (value: number): string => value.toLocaleString("en-US");

function sizeText(bytes: number): string {
  return bytes % 2 ** 20 === 0 ? `${grouped(bytes / 2 ** 20)} MiB` : `${grouped(bytes / 1024)} KiB`;
}

function timeText(ms: number): string {
  if (ms > 86_400_000 && ms % 86_400_000 === 0) return `${ms / 86_400_000} days`;
  if (ms >= 3_600_000) return `${ms / 3_600_000} h`;
  if (ms > 60_000 && ms % 30_000 === 0) return `${ms / 60_000} min`;
  return ms >= 1_000 ? `${ms / 1_000} s` : `${ms} ms`;
}

function valueText(name: string, value: number): string {
  if (name.endsWith("Ms")) return timeText(value);
  if (/Bytes(Max|Min|Above)?$/.test(name)) return sizeText(value);
  return value < 1 ? `${Math.round(value * 100)} %` : grouped(value);
}

describe("docs/reference/limits.md", () => {
  it.each(Object.entries(all))("%s stands there with its value", (name, value) => {
    const row = new RegExp(`^\\| \`${name}\` \\| ([^|]*) \\|`, "m").exec(document);
    expect(row?.[1]).toBe(valueText(name, value));
  });

  it("no other limit stands there, and none twice", () => {
    const named = [...document.matchAll(/^\| `(\w+)` \|/gm)].map(([, name = ""]) => name);
    expect(new Set(named)).toEqual(new Set(Object.keys(all)));
    expect(named).toHaveLength(Object.keys(all).length);
  });

  it("every error and end reason that it names exists", () => {
    const reasons = new Set<string>(Object.values(endReasons).map(({ name }) => name));
    const named = [...document.matchAll(/`([a-z]+(?:_[a-z]+)+)`/g)].map(([, name = ""]) => name);
    expect(named.length).toBeGreaterThan(10);
    expect(named.filter((name) => !isErrorCode(name) && !reasons.has(name))).toEqual([]);
  });
});

describe("limits", () => {
  it("fit into each other", () => {
    const { inlineBytesMax, partBytesMax, batchBytesMax, frameBytesMax } = limits;
    expect(inlineBytesMax).toBeLessThan(partBytesMax);
    expect(partBytesMax).toBeLessThan(batchBytesMax);
    expect(batchBytesMax * 2).toBeLessThan(frameBytesMax);
    expect(limits.suspectAfterMs).toBeLessThan(limits.lostAfterMs);
    expect(limits.renewMs * 2).toBeLessThan(limits.leaseMs);
    expect(limits.slowDispatchAt).toBeLessThan(limits.stopDispatchAt);
    expect(limits.finishedMs).toBeLessThan(limits.archiveMs);
    expect(limits.userKeyMs).toBeLessThanOrEqual(limits.finishedMs);
  });
});
