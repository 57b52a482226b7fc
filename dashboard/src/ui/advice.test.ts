import { expect, test } from "vitest";
import { errorKinds, SkeinError, type ErrorCode } from "../../../src/protocol/errors.ts";
import { adviceOn } from "./advice.ts";

const advice = (code: ErrorCode, hint?: string) =>
  adviceOn(new SkeinError(code, "", hint === undefined ? {} : { hint }));

test("no default advice names an option or a variable outside a whole command", () => {
  const all = Object.keys(errorKinds).map((code) => advice(code as ErrorCode));
  expect(all.filter((text) => /--|SKEIN_/.test(text.replaceAll(/`skein .*?`/g, "")))).toEqual([]);
});

test("a hint about the options of a command gives way to the page's own advice, if it has any", () => {
  expect(advice("history_gone", "Specify a later time, or query another master with --url.")).toBe(
    "Choose a later time, or open the dashboard of another master.",
  );
  expect(advice("invalid", "Use `--later repeat`, or retry from the outer step.")).toBe("");
});

test.for([
  "To retry it anyway, use `skein job retry 4f2a --force`.",
  "Restart it. To discard that data instead, run `skein worker remove w1 --force`.",
  "Ask its owner or an operator.",
])("a specific hint that the user can follow is kept: %s", (hint) => {
  expect(advice("forbidden", hint)).toBe(hint);
});
