import { rmSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { folderWith } from "../../files/folder.fixture.ts";
import { versionsDigest } from "../../files/installed-packages.ts";
import { silentLog } from "../../lib/log.ts";
import type { JobEnvironment } from "../../protocol/compute/environment.ts";
import { LayerEvictor } from "./layer-evictor.ts";
import { LayerStore } from "./layer-store.ts";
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

test("a layer in use does not go with the packages that its slot has skipped", async () => {
  const store = new LayerStore((await folderWith({}))("."), silentLog);
  const room = new LayerEvictor(store, Infinity);
  const [npm, files] = [store.folderOf("npm"), store.folderOf("files")];
  for (const [folder, base] of [[npm], [files, npm]] as const) {
    await store.begin(folder);
    await room.admit({ folder, base, bytes: 1, variables: {}, usedAt: 0 });
  }
  const release = room.hold({ folders: [files] });
  await room.clear();
  await room.sweep(Date.now());
  expect(store.use(files, 0)).toBeDefined();
  release();
  await room.clear();
  expect(store.all).toEqual([]);
});
