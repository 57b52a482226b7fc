import { afterEach, expect, test, vi } from "vitest";
import type { Token } from "../../core/state.ts";
import { tokenRefusal } from "./token-refusal.ts";

afterEach(() => void vi.unstubAllEnvs());

const token: Token = {
  hash: "",
  name: "ci",
  role: "submitter",
  invitation: null,
  on: "",
  by: "ana",
  from: null,
  madeWall: 0,
  untilWall: Date.parse("2026-11-20T14:05:30Z"),
  ended: null,
};

test.each([
  ["2026-11-20T23:59:00Z", "This token expired at 14:05 UTC."],
  ["2026-11-21T00:01:00Z", "This token expired at 14:05 UTC on 2026-11-20."],
])("a refusal at %s names its time zone, whatever the master's is", (now, message) => {
  vi.stubEnv("TZ", "Asia/Kolkata");
  expect(tokenRefusal(token, Date.parse(now))?.message).toBe(message);
});
