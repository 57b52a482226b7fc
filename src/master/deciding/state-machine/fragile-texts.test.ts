import { expect, test } from "vitest";
import { createState } from "../../../core/state.ts";
import { createDigestCheck } from "./replay.ts";

test.each([
  [6, "changed \ufffd", false],
  [6, "plain", true],
  [7, "changed \ufffd", true],
])("at level %i, with the key %j, a wrong digest is an alarm: %s", (level, key, isAlarm) => {
  const state = { ...createState("j"), featureLevel: level };
  state.userKeys.set(key, { job: 1, fingerprint: "", expires: 1 });
  const alarms: number[] = [];
  createDigestCheck((index) => alarms.push(index))(state, 5, "0".repeat(16));
  expect(alarms).toEqual(isAlarm ? [5] : []);
});
