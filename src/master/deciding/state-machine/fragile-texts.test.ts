import { expect, test } from "vitest";
import type { Request } from "../../../core/machine.ts";
import { createState } from "../../../core/state.ts";
import { checkTexts } from "./fragile-texts.ts";
import { createDigestCheck } from "./replay.ts";

const cut = `${"x".repeat(60)}🎉`.slice(0, 61);
const submit = (text: string) =>
  ({ kind: "submit", spec: { labels: { text } } }) as unknown as Request;

function stateAt(featureLevel: number) {
  const state = { ...createState("j"), featureLevel };
  const old = { id: "m2", incarnation: "1", addresses: [], process: null };
  state.masters.set("m2", { ...old, levels: [1, featureLevel] });
  return state;
}

test("a text that an older master would change is refused until that master is upgraded", () => {
  expect(checkTexts(stateAt(6), submit(cut))).toMatchObject({
    code: "not_yet",
    message: expect.stringContaining("Master m2 runs 0.6.0"),
  });
  expect(checkTexts(stateAt(6), submit(`${"x".repeat(60)}🎉`))).toBeUndefined();
  expect(checkTexts(stateAt(7), submit(cut))).toBeUndefined();
});

test.each([
  [6, "changed \ufffd", false],
  [6, "plain", true],
  [7, "changed \ufffd", true],
])("at level %i, with the key %j, a wrong digest is an alarm: %s", (level, key, isAlarm) => {
  const state = stateAt(level);
  state.userKeys.set(key, { job: 1, fingerprint: "", expires: 1 });
  const alarms: number[] = [];
  createDigestCheck((index) => alarms.push(index))(state, 5, "0".repeat(16));
  expect(alarms).toEqual(isAlarm ? [5] : []);
});
