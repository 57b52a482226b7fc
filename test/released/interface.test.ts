// Compares the commands, routes and types of the previous release with today's. Only breaks.ts may differ.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { breaks } from "./breaks.ts";
import { brokenTypes } from "./compare-types.ts";
import { interfaceOf } from "./interface.ts";
import { installRelease, previousRelease } from "./releases.ts";

const root = join(import.meta.dirname, "..", "..");

test(`every command, flag, exit code, route and field of ${previousRelease} is there`, async () => {
  using installed = installRelease(previousRelease);
  const then = await interfaceIn(join(installed.folder, "dist"), "js");
  const now = await interfaceIn(join(root, "src"), "ts");
  expect(then.offers.length).toBeGreaterThan(1_500);
  const offered = new Set(now.offers);
  const lost = then.offers.filter((line) => !offered.has(line));
  const removals = breaks.flatMap(({ offers }) => offers ?? []);
  expect(lost.filter((line) => !removals.some((one) => one.test(line)))).toEqual([]);
  expect(removals.filter((one) => !lost.some((line) => one.test(line)))).toEqual([]);

  // No existing route has a new required parameter or field.
  const known = then.offers.filter((line) => /^[A-Z]+ \S+$/.test(line));
  const isNewRoute = (line: string) => !known.some((route) => line.startsWith(`${route} `));
  // An old program never sends a new field, so that field may require its parts. It must be optional itself.
  const isInNewField = (line: string) => {
    const [, field] = /^(.* \.\w+) \.\w+$/.exec(line) ?? [];
    return field !== undefined && !then.offers.some((old) => old.startsWith(`${field} `));
  };
  const asks = now.asks.filter((line) => !isNewRoute(line) && !isInNewField(line));
  expect(asks.filter((line) => !then.asks.includes(line))).toEqual([]);
});

test(`a program can use the types of ${previousRelease} as it did`, async () => {
  const edits = breaks.flatMap(({ declaration }) => (declaration ? [declaration] : []));
  const { broken, output } = await brokenTypes(previousRelease, edits);
  expect(new Set(broken), output).toEqual(new Set(breaks.flatMap(({ types }) => types ?? [])));
});

test("the changelog names every break", () => {
  const changelog = readFileSync(join(root, "CHANGELOG.md"), "utf8");
  const [newer = ""] = changelog.split(`\n## ${previousRelease} `);
  expect(breaks.filter(({ name }) => !newer.includes(`\`${name}\``))).toEqual([]);
});

/** A module may have moved to another folder, so it is found by its name. */
function interfaceIn(folder: string, extension: string) {
  const all = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return interfaceOf((layer, name) => {
    const path = all.find((one) => new RegExp(`^${layer}/(.+/)?${name}\\.${extension}$`).test(one));
    if (path === undefined) throw new Error(`${folder} has no module ${name} in ${layer}`);
    return import(join(folder, path));
  });
}
