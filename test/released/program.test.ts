import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { programsIn, projectOf } from "../tools/document-programs.ts";

test("programs that use all that the first version exported compile and run", async () => {
  const document = readFileSync(join(import.meta.dirname, "0.1.0", "program.md"), "utf8");
  await using project = await projectOf(programsIn(document));
  expect(await project.compile()).toBe("");
  for (const file of ["main.ts", "client.ts"]) {
    expect(await project.run(file)).toBe("all is as it was\n");
  }
});
