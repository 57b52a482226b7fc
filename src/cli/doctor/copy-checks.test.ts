import { expect, test } from "vitest";
import type { StatusView } from "../../client/index.ts";
import { checkCopies } from "./copy-checks.ts";

const sizes = {
  bytes: 1,
  committedBytes: 1,
  bytesMax: 9,
  journalBytes: 1,
  objectBytes: 0,
  leavingBytes: 0,
};
const setup = { security: "verified", hasSynchronousStandby: true, hasSecrets: false } as const;
const database = { address: "postgres://db", logBytes: 0, logBytesMax: 1, ...sizes, ...setup };
const logging = (...logSettings: string[]) => ({ database: { ...database, logSettings } });
const storing = (more: object) => ({
  store: { bucket: { address: "s3://b", bytes: 0, graceMs: 1, ...more }, onlyOnMachines: null },
});

test.each<[string, Partial<StatusView>, string[]]>([
  ["a database whose settings are unknown", { database }, []],
  ["a quiet log", logging(), ["ok"]],
  ["a log of slow statements", logging("log_min_duration_statement=1s"), ["unknown"]],
  ["a log of all statements", logging("log_min_duration_statement=0"), ["warn"]],
  ["a log of parameters", logging("pgaudit.log_parameter=on"), ["warn"]],
  ["versions that are kept", storing({ versioning: "kept" }), ["warn"]],
  ["versions that expire", storing({ versioning: "expiring" }), ["ok"]],
])("%s does not fail doctor", (_, status, levels) => {
  expect(checkCopies(status).map(({ level }) => level)).toEqual(levels);
});
