import { expect, test } from "vitest";
import { withOlderNames } from "./older-names.ts";
import { policySpec } from "./policy-spec.ts";

test("settings get the older names, whichever they had", () => {
  const older = { onFailure: "ask", timeouts: { silence: "5s" } } as const;
  expect(withOlderNames({ onFailure: "hold", timeouts: { idle: "5s" } })).toEqual(older);
  expect(withOlderNames(older)).toEqual(older);
});

test("a job's idle timeout overrides that of its definition", () => {
  const spec = policySpec({ timeouts: { silence: 1 } }, withOlderNames({ timeouts: { idle: 2 } }));
  expect(spec).toMatchObject({ timeouts: { silenceMs: 2 } });
});

test("a request may have both names only with the same value", () => {
  const both = (silence: "60s" | "2m") => withOlderNames({ timeouts: { idle: "1m", silence } });
  expect(policySpec(both("60s")).timeouts).toEqual({ silenceMs: 60_000 });
  expect(() => both("2m")).toThrow("timeouts.idle and timeouts.silence have different values.");
});
