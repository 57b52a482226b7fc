import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { isErrorCode } from "../../src/protocol/errors.ts";
import { limits } from "../../src/protocol/limits.ts";
import { endReasons } from "../../src/protocol/model.ts";
import { pastLimits } from "../../src/protocol/limits/past.ts";
import { readLimits } from "./limits.ts";
import { folder, pages } from "./pages.ts";

test.each(Object.entries(pages))("docs/%s is current", async (name, make) => {
  const advice = `docs/${name} is stale. Run \`npm run reference\``;
  expect(readFileSync(new URL(name, folder), "utf8"), advice).toBe(await make());
});

test("every limit is described once", () => {
  const names = [...Object.keys(limits), ...Object.keys(pastLimits)];
  expect(readLimits().map(({ name }) => name)).toEqual(names);
});

test("every error and end reason that a limit names exists", () => {
  const reasons = new Set<string>(Object.values(endReasons).map(({ name }) => name));
  const text = readLimits().map(({ purpose, reached }) => `${purpose} ${reached}`);
  const named = [...text.join().matchAll(/`([a-z]+(?:_[a-z]+)+)`/g)].map(([, name = ""]) => name);
  expect(named.length).toBeGreaterThan(10);
  expect(named.filter((name) => !isErrorCode(name) && !reasons.has(name))).toEqual([]);
});
