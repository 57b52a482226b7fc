import { describe, expect, test } from "vitest";
import type { CallFacts, StepRecord, StepType } from "../../protocol/model/steps.ts";
import {
  planTask,
  replayedFailures,
  retriedFailures,
  unfinishedInvokes,
  type RetryMode,
} from "./retry-plan.ts";

/** Reads "TYPE NAME VALUE" items. With a slash, the name of the outer step comes first. */
function log(text: string): StepRecord[] {
  return text.split(", ").map((item, after) => {
    const [type = "", path = "", value = ""] = item.split(" ");
    const [name = "", parent] = path.split("/").toReversed();
    return { type: type as StepType, name, value, call: { code: "c", after, parent } };
  });
}

const shown = (records: readonly StepRecord[]) =>
  records.map(({ type, name, value }) => `${type} ${name} ${value}`.trim()).join(", ");

function plan(records: StepRecord[], mode: RetryMode = { kind: "resume" }) {
  const answer = planTask(records, mode);
  if (!answer.ok) throw new Error(`${answer.code}: ${answer.message} ${answer.hint}`);
  return answer;
}

describe("a plain retry", () => {
  test.each([
    ["failed a, value a, woken, reset, failed b, exhausted b", "value a"],
    [
      "exhausted a 1, reset, exhausted a 2, value b, error a 2",
      "exhausted a 2, value b, error a 2",
    ],
    [
      "invoked a 1, child a 1, event e, over a child, value b, value a",
      "event e, value a, value b",
    ],
    ["invoked a 1, child a 1, over a child, exhausted a", "invoked a 1"],
    ["invoked a 1, invoked a 2", "invoked a 2"],
    ["started a, reset", "started a"],
    ["started a, exhausted a 1, reset, exhausted b", "started a, exhausted a 1"],
    ["started a, exhausted a, value a", "started a, value a"],
    ["invoked a 1, child a 2, over a child", "invoked a 1"],
    ["child a 1, over a child", "invoked a 1"],
    [
      "invoked a 1, child a 1, over a child, value b, exhausted a, error a",
      "invoked a 1, exhausted a, error a, value b",
    ],
  ])("turns [%s] into [%s], and a second one changes nothing", (before, after) => {
    const { records } = plan(log(before));
    expect(shown(records)).toBe(after);
    expect(plan([...records]).records).toEqual(records);
  });

  test("keeps waits, and all that has been decided about them", () => {
    const text =
      "defaults, event e, received e, wait w 9, over w wait, stopped w, skipped k, sleep s 9";
    expect(plan(log(text)).records).toEqual(log(text));
  });

  test("renumbers the positions of calls, and turns none into a side branch", () => {
    const records = log("failed a, failed a, value a, failed b, value b, value c");
    const side = { type: "value", name: "d", value: "", call: { code: "c", after: 0 } } as const;
    expect(plan([...records, side]).records.map(({ call }) => call?.after)).toEqual([1, 1, 2, 0]);
  });

  test("gives an invoke's outcome the facts of its call", () => {
    const call: CallFacts = { code: "c", after: 1, cause: "first" };
    const records: StepRecord[] = [
      { type: "value", name: "first", value: "" },
      { type: "child", name: "a", value: "1", call },
      { type: "over", name: "a", value: "child" },
      { type: "value", name: "a", value: "", call: { code: "d", after: 3, unusable: "why" } },
    ];
    expect(plan(records).records[1]?.call).toEqual({ ...call, unusable: "why" });
  });

  test("invokes again only what has no recorded outcome", () => {
    const { records } = plan(log("invoked a 1, invoked b 2, invoked c 3, value a, error b"));
    expect(shown(unfinishedInvokes(records))).toBe("invoked c 3");
  });
});

test("a retry from the start keeps only the events", () => {
  const { records } = plan(log("value a, invoked b 1, event e"), { kind: "fromStart" });
  expect(shown(records)).toBe("event e");
});

describe("a retry from a step", () => {
  const from = (text: string, name: string, later?: "keep" | "repeat") =>
    plan(log(text), { kind: "from", from: name, later });
  const caught = "value charge, exhausted ship, error ship, event e, value notify";

  test.each([
    [caught, "ship", "repeat", "value charge, event e", ["notify"]],
    [caught, "ship", "keep", "value charge, event e, value notify", []],
    [caught, "charge", "repeat", "event e", ["charge", "notify"]],
    ["value a, exhausted b", "b", undefined, "value a", []],
    ["wait w, value a, over w wait, error b", "w", undefined, "value a", []],
    ["wait w, sleep s, error a, over w wait, stopped w", "a", undefined, "sleep s", []],
    ["wait w, over w wait, error a, stopped w", "a", undefined, "wait w, over w wait", []],
    ["value b, error a, skipped b", "a", undefined, "value b, skipped b", []],
    ["exhausted b, exhausted a, error b, error a", "a", undefined, "exhausted b, error b", []],
    ["event w, value a, received w, sleep s", "w", undefined, "event w, value a", []],
    ["value o/i/x, value o/i, value a, error o", "o", undefined, "value a", ["x", "i"]],
    ["value o/a, error o/b, value o", "b", "repeat", "value a", ["o"]],
    ["invoked a 1, child a 1, over a child, error a", "a", undefined, "invoked a 1", []],
    [
      "invoked a 1, child a 1, over a child, value a, invoked b 2",
      "a",
      undefined,
      "invoked b 2",
      ["a"],
    ],
  ] as const)("of [%s], from %s, later %s, leaves [%s]", (text, name, later, left, renewed) => {
    const { records, renew } = from(text, name, later);
    expect([shown(records), renew]).toEqual([left, renewed]);
  });

  test.each(["began", "value"] as const)(
    "does not make a replay wait for a later step whose value is unusable (%s)",
    (type) => {
      const later = { type, name: "b", value: "", call: { code: "c", after: 1, unusable: "why" } };
      const { records } = plan([...log("value a"), later], {
        kind: "from",
        from: "a",
        later: "keep",
      });
      expect(records).toMatchObject([{ name: "b", call: { code: "", unusable: "why" } }]);
    },
  );

  test("does not make a replay wait for a later step that it keeps", () => {
    const { records } = from(caught, "ship", "keep");
    expect(records.map(({ call }) => call !== undefined)).toEqual([true, true, false]);
  });

  test.each([
    [caught, "shp", undefined, /invalid: .* "charge", "ship", "e", "notify". Did you mean "ship"/],
    ["defaults", "a", undefined, /It has not recorded any/],
    [
      caught,
      "ship",
      undefined,
      /conflict: These steps succeeded after "ship": "notify". .*--later/,
    ],
    ["error o/b, value o", "b", "keep", /conflict: "b" would not run/],
  ] as const)("of [%s], from %s, later %s, is refused", (text, name, later, message) => {
    expect(() => from(text, name, later)).toThrow(message);
  });
});

test.each([
  ["exhausted a, error a, value b", "error a", ""],
  ["wait w, over w wait, wait x, over x wait, stopped x", "over w wait", ""],
  ["exhausted a, error a, exhausted b", "error a", "exhausted b"],
  ["error a, child b 1, over b child", "error a", "over b child"],
])("a plain retry of [%s] replays [%s], and retries [%s]", (text, replayed, retried) => {
  expect(shown(replayedFailures(log(text)))).toBe(replayed);
  expect(shown(retriedFailures(log(text)))).toBe(retried);
});
