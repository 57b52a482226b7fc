import { expect, test } from "vitest";
import { checkRestores } from "./restore-check.ts";

test("the restores that only a hidden part would reveal are named", () => {
  const all = checkRestores("postgres", { storageParts: ["system", "timeline", "row"] });
  expect(all).toMatchObject({ level: "ok", what: expect.stringContaining("a disk snapshot") });
  const { level, what } = checkRestores("postgres", { storageParts: ["row"] });
  expect([level, what]).toEqual(["unknown", expect.stringContaining("an earlier time")]);
  expect(what).not.toContain("a dump");
});

test("a cluster that has recorded no identity notices no restore", () => {
  expect(checkRestores("sqlite", {}).what).toContain("not noticed");
});
