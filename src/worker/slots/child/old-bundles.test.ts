import { expect, test, vi } from "vitest";
import { checkCall } from "../../../options/checker/check-call.ts";
import { names } from "../../../options/checker/signature.ts";
import { judgeOldCall } from "./old-bundles.ts";

test("stored code continues after an option that 0.11.0 ignored, but not after one that it refused", () => {
  const warn = vi.fn();
  const call = (name: string) =>
    checkCall(name, [names("dryRun")], [{ dryrun: true }], (one) => judgeOldCall(one, warn));
  for (let i = 0; i < 2; i++) call("job.view");
  expect(warn.mock.calls).toEqual([[expect.stringContaining("Unknown option dryrun")]]);
  expect(() => call("where().cancel")).toThrow("Unknown option dryrun");
});
