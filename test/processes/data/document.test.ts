// The program in docs/files-and-environments.md works as it is printed there.

import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { programsIn, projectOf } from "../../tools/document-programs.ts";

test("the manual's program compiles, compresses its files, and prints their size", async () => {
  const files = programsIn(
    readFileSync(new URL("../../../docs/files-and-environments.md", import.meta.url), "utf8"),
  );
  await using project = await projectOf(files);
  expect(await project.compile()).toBe("");
  const printed = await project.run("main.ts", { SKEIN_URL: undefined, NO_COLOR: "1" });
  const packed = [...files.keys()].map((name) => readFileSync(`${project.folder}/out/${name}.gz`));
  expect(packed.map((bytes) => gunzipSync(bytes).toString())).toEqual([...files.values()]);
  expect(printed).toContain(String(Buffer.concat(packed).length));
});
