// Programs from npm use the packed package. They take long to install, so in the gate test/package.test.ts
// covers CommonJS.

import { expect, test } from "vitest";
import { installApp, installSkein, recipeOf } from "../../tools/frameworks.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { Terminal } from "../../tools/terminal.ts";
import { processesIn } from "../tools.ts";

test("Jest runs the recipe with ts-jest and no configuration, and leaves no master behind", async ({
  skip,
}) => {
  await using terminal = await Terminal.open();
  skip(!(await installApp(terminal, "jest")), "needs the npm registry");
  await installSkein(terminal.project);
  const options = { module: "commonjs", target: "es2021", strict: true, declaration: true };
  const compilerOptions = { ...options, skipLibCheck: true, noEmit: true };
  await terminal.write("tsconfig.json", JSON.stringify({ compilerOptions }));
  const files = [...(await recipeOf("Test a task")), ...(await recipeOf("Jest"))];
  for (const [name, text] of files) await terminal.write(name, text);
  await terminal.ok("node_modules/.bin/tsc");
  const { stderr } = await terminal.ok("node_modules/.bin/jest --preset ts-jest -i --no-cache");
  expect(stderr).toMatch(/Tests: +5 passed, 5 total/);
  await expect.poll(() => processesIn(terminal.home)).toEqual([]);
});

test.skipIf(!hasPostgres())(
  "Vendure's search finds all variants of a new collection (needs PostgreSQL)",
  async ({ skip }) => {
    await using terminal = await Terminal.open();
    skip(!(await installApp(terminal, "vendure")), "needs the npm registry");
    await installSkein(terminal.project);
    await using postgres = await Postgres.start();
    const env = { DATABASE_URL: postgres.tcpUrl(), VENDURE_DISABLE_TELEMETRY: "true" };
    const ended = await terminal.type("node --no-deprecation shop.js", env);
    await terminal.ok("skein master stop");
    const stdout = "10 in the shop\n10 in the collection\n";
    expect(ended).toEqual({ code: 0, stdout, stderr: "" });
  },
);
