// The chat of docs/reference/streams.md, with the packed package and the AI SDK from npm. test/frameworks/chat has the scenarios.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { programsIn, sectionOf } from "../../tools/document-programs.ts";
import { installApp, installSkein } from "../../tools/frameworks.ts";
import { Terminal } from "../../tools/terminal.ts";

const root = join(import.meta.dirname, "../../..");
const compilerOptions = {
  target: "es2023",
  module: "nodenext",
  strict: true,
  noEmit: true,
  allowImportingTsExtensions: true,
  skipLibCheck: true,
  types: ["node"],
  typeRoots: [join(root, "node_modules/@types")],
};

test("the chat compiles, and works through a retry, a failure, a reload, a stop and a deploy", async ({
  skip,
}) => {
  await using terminal = await Terminal.open();
  skip(!(await installApp(terminal, "chat")), "needs the npm registry");
  await installSkein(terminal.project);
  const page = await readFile(join(root, "docs/reference/streams.md"), "utf8");
  const recipe = programsIn(sectionOf(page, "Example: an AI SDK chat"));
  for (const [name, text] of recipe) await terminal.write(name, text);
  await terminal.ok("mv model.js model.ts");
  await terminal.write("tsconfig.json", JSON.stringify({ compilerOptions }));
  expect
    .soft(await terminal.type(join(root, "node_modules/.bin/tsc")))
    .toMatchObject({ code: 0, stdout: "" });

  // Under a test runner, the master would exit with the first server.
  const { code, stdout, stderr } = await terminal.type("node --test-force-exit scenarios.js", {
    VITEST: "",
    NODE_ENV: "development",
    npm_lifecycle_event: "",
  });
  await terminal.type("skein master stop");
  expect(code, stdout + stderr).toBe(0);
  expect(stdout).toContain("pass 17");
});
