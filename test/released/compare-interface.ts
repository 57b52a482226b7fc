// Compares the commands, flags, exit codes, routes and fields of a release with today's.

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { interfaceOf } from "./interface.ts";
import { installRelease, type Release } from "./releases.ts";

export async function expectInterfaceToHold(release: Release): Promise<void> {
  using installed = installRelease(release);
  const then = await interfaceIn(join(installed.folder, "dist"), "js");
  const now = await interfaceIn(join(import.meta.dirname, "..", "..", "src"), "ts");
  expect(then.offers.length).toBeGreaterThan(1_500);
  const offered = new Set(now.offers);
  expect(then.offers.filter((line) => !offered.has(line))).toEqual([]);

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
}

/** Modules have moved between folders since the first release, so they are found by their names. */
function interfaceIn(folder: string, extension: string) {
  const all = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return interfaceOf((layer, name) => {
    const path = all.find((one) => new RegExp(`^${layer}/(.+/)?${name}\\.${extension}$`).test(one));
    if (path === undefined) throw new Error(`${folder} has no module ${name} in ${layer}`);
    return import(join(folder, path));
  });
}
