import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { defineCommand } from "./define-task.ts";
import { toSpec } from "./spec.ts";
import { parseDuration, parseMemoryMiB, parseSize } from "../protocol/units/sizes.ts";

describe("a duration", () => {
  it.each([
    ["500ms", 500],
    ["10s", 10_000],
    ["1.5h", 5_400_000],
    ["1h30m", 5_400_000],
    ["2d", 172_800_000],
    ["1m1s1ms", 61_001],
    ["5min", 300_000],
    ["1 hour", 3_600_000],
    ["1h 30m", 5_400_000],
    ["300ms20s 5day", 432_020_300],
    ["1w", 604_800_000],
    ["01:30:00", 5_400_000],
    ["1 day 02:00:00", 93_600_000],
    ["2-12", 216_000_000],
    ["1-00:30", 88_200_000],
    ["P1DT30M", 88_200_000],
    ["0", 0],
    [250, 250],
    [0, 0],
  ])("%s is %i ms", (text, ms) => {
    expect(parseDuration(text)).toBe(ms);
  });

  it.each([
    "",
    "10",
    "s",
    "-1s",
    "1e3s",
    "1h30",
    "1,5h",
    "1h,",
    "P",
    "0:61:00",
    "1:30.5",
    "1-2:30.5",
    "100us",
    "Infinity",
  ])("%j is refused", (text) => {
    expect(() => parseDuration(text, "timeouts.run")).toThrow(
      `timeouts.run: ${JSON.stringify(text)} is not a valid duration.`,
    );
  });

  it.each([
    ["3600", "3600s, 3600m or 3600ms"],
    ["01:30", "1h30m or 1m30s"],
    ["2M", "2m if you meant minutes, or as 60d"],
    ["1 month", "30d"],
    ["P1M", "30d"],
  ])("%j has two meanings, and is refused with %j", (text, forms) => {
    const hint: unknown = expect.stringContaining(forms);
    expect(() => parseDuration(text)).toThrow(expect.objectContaining({ hint }));
  });

  it("is the same in the spelling of Go, systemd, Slurm and ISO 8601", async () => {
    const parts = fc.tuple(fc.nat(400), fc.nat(23), fc.nat(59), fc.nat(59));
    const two = (n: number) => String(n).padStart(2, "0");
    const property = fc.property(parts, ([d, h, m, s]) => {
      const texts = [
        `${d * 24 + h}h${m}m${s}s`,
        `${d} days ${h}hr ${m}min ${s} sec`,
        `${d}-${two(h)}:${two(m)}:${two(s)}`,
        `${d * 24 + h}:${two(m)}:${two(s)}`,
        `P${d}DT${h}H${m}M${s}S`,
      ];
      const ms = (((d * 24 + h) * 60 + m) * 60 + s) * 1_000;
      expect(texts.map((text) => parseDuration(text))).toEqual(texts.map(() => ms));
    });
    await fc.assert(property);
  });

  it.each([-1, Number.NaN, Infinity, 1e13])("%d is refused", (ms) => {
    expect(() => parseDuration(ms)).toThrow("is not a valid duration");
  });
});

describe("a size", () => {
  it.each([
    ["4096B", 4096],
    ["512MiB", 536_870_912],
    ["1.5GiB", 1_610_612_736],
    ["200MB", 200_000_000],
    ["1 KiB", 1024],
  ])("%s is %i bytes", (text, bytes) => {
    expect(parseSize(text)).toBe(bytes);
  });

  it.each(["", "512", "512X", "5iB", "MiB", "-1MiB", "1,5GiB", "9999999TiB"])(
    "%j is refused",
    (text) => {
      expect(() => parseSize(text)).toThrow("is not a valid size");
    },
  );

  it("counts in 1000 only with a unit such as GB, in any case", async () => {
    const end = fc.constantFrom("", "i", "iB", "B");
    const property = fc.property(
      fc.nat(4_000),
      fc.nat(3),
      end,
      fc.boolean(),
      (n, at, ending, isLower) => {
        const text = `${n}${"KMGT"[at]}${ending}`;
        const bytes = n * (ending === "B" ? 1_000 : 1_024) ** (at + 1);
        expect(parseSize(isLower ? text.toLowerCase() : text)).toBe(bytes);
      },
    );
    await fc.assert(property);
  });

  it("of memory may be a number of MiB", () => {
    expect([parseMemoryMiB(512), parseMemoryMiB("1GiB")]).toEqual([512, 1024]);
    expect(() => parseMemoryMiB(-1)).toThrow("is not a valid size");
  });
});

describe("a spec", () => {
  const code = { kind: "command" as const, argv: ["true"] };

  it("says only what was set, in the units of the wire", () => {
    const plain = defineCommand({ name: "t", argv: ["true"] });
    expect(toSpec(plain, code, {})).toEqual({ task: "t", code });
    const task = defineCommand({
      name: "t",
      argv: ["true"],
      needs: { memory: "512MiB", gpu: 0.5, custom: { seat: 1 }, labels: { required: { os: "x" } } },
      timeouts: { run: "1m" },
      retry: { attempts: 3 },
    });
    const options = { timeouts: { idle: "5s" }, retry: { backoff: 100 }, delay: "2s" };
    expect(toSpec(task, code, options)).toEqual({
      task: "t",
      code,
      needs: {
        amounts: { cpu: 1_000, memory: 512_000, gpu: 500, seat: 1_000 },
        required: { os: "x" },
      },
      timeouts: { runMs: 60_000, silenceMs: 5_000 },
      retry: { attempts: 3, backoffMs: 100 },
      delayMs: 2_000,
    });
  });

  it("takes thousandths of a core, and a definition shows them as a number", () => {
    const task = defineCommand({ name: "t", argv: ["true"], needs: { cpu: "500m" } });
    expect(task.policy.needs?.cpu satisfies number | undefined).toBe(0.5);
    expect(toSpec(task, code, { needs: { cpu: "250m" } }).needs).toEqual({ amounts: { cpu: 250 } });
  });

  it("names the field that is wrong", () => {
    const task = defineCommand({ name: "t", argv: ["true"], needs: { cpu: -1 } });
    expect(() => toSpec(task, code, {})).toThrow("needs.cpu: -1 is not a valid amount.");
    const misspelt: object = { attempts: 3 };
    expect(() => toSpec(task, code, misspelt)).toThrow("Unknown option attempts.");
    const deeper: object = { retry: { attempt: 3 } };
    expect(() => toSpec(task, code, deeper)).toThrow("Unknown option retry.attempt.");
    expect(() => toSpec(task, code, { needs: { cpu: 1, memory: "lots" } })).toThrow(
      'needs.memory: "lots" is not a valid size.',
    );
  });
});
