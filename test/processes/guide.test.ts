// The guide's programs compile, and they behave on a cluster as the guide describes.

import { readFile } from "node:fs/promises";
import { expect, test } from "vitest";
import { programsIn, projectOf } from "../tools/document-programs.ts";
import { ProcessCluster } from "./process-cluster.ts";

test("the programs in the guide compile and run as they stand there", async () => {
  const guide = new URL("../../docs/guide.md", import.meta.url);
  await using project = await projectOf(programsIn(await readFile(guide, "utf8")));
  expect(await project.compile()).toBe("");
  await using cluster = await ProcessCluster.start({ workers: 1, cpus: 2 });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
  expect(await project.run("duplicates.ts", env)).toBe("8 files, 8 unique\n");
  expect(await project.run("follow.ts", env)).toBe("0 Gans\n1 swan\n");
  expect(await project.run("retry.ts", env)).toBe("failed 1\n3 true\n");
  expect(await project.run("files.ts", env)).toMatch(/^0 \d+\n$/);
  expect(await project.run("tasks.test.ts", {})).toMatch(/^[#ℹ] pass 1$/m);
  expect(await project.run("count.test.ts", {})).toBe("");
});
