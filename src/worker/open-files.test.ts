import { expect, test, vi } from "vitest";
import { silentLog } from "../lib/log.ts";
import { slotsOfferedBy } from "./info.ts";
import { limitSlots, warnIfCapped } from "./open-files.ts";

test("the limit on open files caps the slots, and leaves at least one", () => {
  const limits = [16, 64, 128, 256, 1_024, 65_536, Infinity, undefined];
  expect(limits.map((files) => limitSlots(200, files).slotsMax)).toEqual([
    1, 1, 6, 15, 71, 200, 200, 200,
  ]);
});

test("a capped worker names a limit that is enough, and any other is silent", () => {
  const log = { ...silentLog, warn: vi.fn() };
  for (const files of [256, 4_096, undefined]) warnIfCapped(200, files, log);
  expect(log.warn.mock.calls).toEqual([
    [expect.stringMatching(/256 open files allows 15 tasks .* `ulimit -n 4096`/)],
  ]);
  warnIfCapped(15, 256, log);
  expect(log.warn).toHaveBeenCalledOnce();
});

test.each([
  { cpu: 8_000, slotsMax: undefined, warnings: 0 },
  { cpu: 96_000, slotsMax: undefined, warnings: 1 },
  { cpu: 8_000, slotsMax: 128, warnings: 1 },
  { cpu: 96_000, slotsMax: 71, warnings: 0 },
])("only a cap below the CPUs or an explicit limit is a warning: %o", ({ cpu, ...given }) => {
  const log = { ...silentLog, warn: vi.fn() };
  warnIfCapped(slotsOfferedBy(given, { cpu }), 1_024, log);
  expect(log.warn).toHaveBeenCalledTimes(given.warnings);
});
