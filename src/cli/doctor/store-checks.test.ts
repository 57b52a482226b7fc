import { expect, test } from "vitest";
import type { StatusView } from "../../client/index.ts";
import { fakeArchive } from "./cluster.fixture.ts";
import { checkStore } from "./store-checks.ts";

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
const alone = { standingBy: [], away: ["m2"], unknown: [] };
const well = {
  database,
  archive: fakeArchive({ bytes: 2e9 }),
  masters: { ...alone, standingBy: ["m3"] },
};
const bucket = {
  address: "s3://b",
  bytes: 0,
  graceMs: 1,
  failure: { why: "It refuses.", todo: "Allow it." },
};

function problems(change: Partial<StatusView>): string[] {
  const found = checkStore({ ...well, ...change }).filter(({ level }) => level !== "ok");
  return found.map(({ level, what, todo }) => `${level}: ${what}. ${todo}`);
}

test("a good setup has no problem, and a lone master on a lasting disk has none either", () => {
  expect([...problems({}), ...problems({ database: undefined, masters: alone })]).toEqual([]);
});

test.each<[RegExp, Partial<StatusView>]>([
  [/^warn: .* not verified.*verify-full/, { database: { ...database, security: "unverified" } }],
  [/^warn: not encrypted/, { database: { ...database, security: "plain" } }],
  [/^warn: .* in the schema.*SKEIN_KEY/, { database: { ...database, hasSecrets: true } }],
  [
    /^unknown: no synchronous standby.*may lose/,
    { database: { ...database, hasSynchronousStandby: false } },
  ],
  [/^warn: one master, with an archive.*second master/, { masters: alone }],
  [/^bad: cannot be used. Allow it/, { store: { bucket, onlyOnMachines: null } }],
])("doctor says %s", (words, change) => {
  expect(problems(change)).toEqual([expect.stringMatching(words)]);
});
