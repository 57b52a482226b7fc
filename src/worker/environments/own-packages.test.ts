import { rmSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { folderWith } from "../../files/folder.fixture.ts";
import { versionsDigest } from "../../files/installed-packages.ts";
import type { JobEnvironment } from "../../protocol/compute/environment.ts";
import { layersToBuild, shortened } from "./own-packages.ts";

test("the submitter's packages replace their layer only while all versions are the same", async () => {
  const at = await folderWith({
    "node_modules/a/package.json": '{ "dependencies": { "b": "*" } }',
    "node_modules/b/package.json": '{ "version": "1.0.0" }',
  });
  const packages = { a: at("node_modules/a") };
  const other = { name: "", hash: "", files: [], prepare: ["true"] };
  const npm = { ...other, local: { packages, digest: versionsDigest(packages) } };
  const builds = (one: JobEnvironment) => layersToBuild(shortened(one)).includes(npm);
  expect(builds({ layers: [other, npm] })).toBe(false);
  expect(builds({ layers: [npm, other] })).toBe(true);
  expect(builds({ layers: [npm], revision: "2" })).toBe(true);
  writeFileSync(at("node_modules/b/package.json"), '{ "version": "1.0.1" }');
  expect(builds({ layers: [npm] })).toBe(true);
  rmSync(packages.a, { recursive: true });
  expect(builds({ layers: [npm] })).toBe(true);
});
