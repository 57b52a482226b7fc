import { expect, test } from "vitest";
import { readRow } from "./members.ts";

const budget = { bodyBytesMax: 0, parsedBytesMax: 2 ** 27 };
const memory = { budget, bodyBytes: 0, parsedBytes: 0 };
const wall = Date.parse("2027-01-31T12:00:00Z");

function read(options: string) {
  const row = { row: "1", place: 1, task: "ship", id: "7", input: "null", options, ageMs: 0 };
  return readRow(row, { wall, policies: new Map() }, memory);
}

test("numbers and booleans from SQL columns become names with all their digits", () => {
  const labels = '{"order": 9007199254740993, "gift": true, "coupon": null}';
  const member = read(
    `{"tenant": 42, "unique": 7, "labels": ${labels}, "concurrency": {"key": 42, "limit": 2}}`,
  );
  const options = "own" in member ? { ...member.policy, ...member.own } : member;
  expect(options).toMatchObject({ tenant: "42", unique: "7", concurrency: { key: "42" } });
  expect(options).toHaveProperty("labels", { order: "9007199254740993", gift: "true" });
});

test.for([
  ["3 days 04:05:06.5", "2027-02-03T16:05:06.500Z"],
  ["1 day -02:00:00", "2027-02-01T10:00:00Z"],
  ["100:00:00", "2027-02-04T16:00:00Z"],
  ["1 mon", "2027-02-28T12:00:00Z"],
  ["1 year 2 mons 1 day", "2028-04-01T12:00:00Z"],
  ["5m", "2027-01-31T12:05:00Z"],
] as const)("a delay of %s ends at %s", ([delay, end]) => {
  expect(read(JSON.stringify({ delay }))).toMatchObject({ atWall: Date.parse(end) });
});

test.for(["-00:05:00", "-2 days +01:00:00", "-1.5s", -0.2, -1.8e12, 0.2])(
  "a delay of %s is over",
  (delay) => {
    expect(read(JSON.stringify({ delay }))).toMatchObject({ task: "ship", atWall: undefined });
  },
);

test.for([
  '{"tenant": [1]}',
  '{"labels": 7}',
  '{"delay": ""}',
  '{"delay": "-soon"}',
  '{"delay": "6 years"}',
])("the options %s are still rejected", (options) =>
  expect(read(options)).toMatchObject({ code: expect.any(String) }),
);

test("a row whose input would not fit the heap is refused, and one that must wait fails its round", () => {
  const input = JSON.stringify(Array(50_000).fill({}));
  const row = { row: "r", place: 1, task: "t", id: "1", input, options: "{}", ageMs: 0 };
  const reading = { wall: 0, policies: new Map() };
  const small = { ...memory, budget: { ...budget, parsedBytesMax: 2 ** 20 } };
  expect(readRow(row, reading, small)).toMatchObject({ code: "too_large" });
  expect(() => readRow(row, reading, { ...memory, parsedBytes: 2 ** 28 })).toThrow("Other large");
});

test("a longest wait and the delays of a backoff can be intervals", () => {
  const member = read('{"delayMax": "1 mon", "retry": {"backoff": ["00:00:10", "1 day"]}}');
  expect(member).toMatchObject({
    own: { delayMaxMs: 28 * 86_400_000 },
    policy: { retry: { backoffListMs: [10_000, 86_400_000] } },
  });
});
