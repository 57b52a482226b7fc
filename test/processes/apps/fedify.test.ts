// Fedify uses the packed package as its queue. Its fan-out message lists every follower, and its keys are URLs.

import { expect, test } from "vitest";
import { installApp, installSkein } from "../../tools/frameworks.ts";
import { Terminal } from "../../tools/terminal.ts";

test("Fedify delivers a post to 6,000 followers, and keeps the order per key through a retry", async ({
  skip,
}) => {
  await using terminal = await Terminal.open();
  skip(!(await installApp(terminal, "fedify")), "needs the npm registry");
  await installSkein(terminal.project);
  const { code, stdout, stderr } = await terminal.type("node post.js");
  await terminal.ok("skein master stop");
  expect(code, stderr).toBe(0);
  expect(JSON.parse(stdout)).toEqual({
    order: ["Create 500", "Create 202", "Update 202", "Delete 202"],
    deliveries: 6_000,
    reached: 6_000,
  });
});
