import { expect, test } from "vitest";
import { TestInputs } from "./inputs.ts";

const repository: Record<string, string> = {
  "src/core/state.ts": "",
  "src/core/world.fixture.ts": "",
  "src/core/state.test.ts": 'import "./world.fixture.ts";',
  "src/cli/golden/golden.test.ts": 'read(new URL(".", import.meta.url));',
  "src/cli/golden/run.txt": "",
  "test/each-file.ts": 'import { seed } from "./tools/seed.ts";',
  "test/tools/seed.ts": "",
  "test/tools/cluster.ts": 'import "./ports.ts";',
  "test/tools/ports.ts": "",
  "test/kill.test.ts": 'import "./tools/cluster.ts"; import "./each-file.ts";',
  "test/upgrade.test.ts": "read(`./releases/${version}/data.tar`);",
  "test/releases/1/data.tar": "",
  "test/guide.test.ts": 'read(join(root, "README.md"));',
  "test/apps.test.ts": 'copy(join(root, "test", "apps", name));',
  "test/apps/shop/main.cjs": 'require("../../tools/shop.cjs");',
  "test/tools/shop.cjs": "",
  "test/film.test.ts": 'start("../examples/film.ts");',
  "examples/film.ts": 'import "../test/tools/hosts.ts";',
  "test/tools/hosts.ts": "",
  "test/computed.json": "",
  "README.md": "",
  "docs/guide.md": "",
  "bench/results.json": "",
  "package.json": "",
};
const tests = Object.keys(repository).filter((path) => path.endsWith(".test.ts"));

function invalidatedBy(path: string): string[] {
  const inputsOf = (texts: Record<string, string>) =>
    new TestInputs(new Map(Object.entries(texts).map(([name, text]) => [name, Buffer.from(text)])));
  const before = inputsOf(repository);
  const after = inputsOf({ ...repository, [path]: `${repository[path] ?? ""}// changed` });
  return tests.filter((one) => before.fingerprintOf(one) !== after.fingerprintOf(one));
}

test.each([
  ["the product", "src/core/state.ts"],
  ["a new file of the product", "src/core/new.ts"],
  ["the dependencies", "package.json"],
  ["the harness", "test/each-file.ts"],
  ["an import of the harness that a test also names", "test/tools/seed.ts"],
  ["a file that no test names", "test/computed.json"],
])("a change of %s invalidates every result", (_, path) => {
  expect(invalidatedBy(path)).toEqual(tests);
});

test.each([
  ["a test", "test/kill.test.ts", "test/kill.test.ts"],
  ["a fixture", "src/core/world.fixture.ts", "src/core/state.test.ts"],
  ["an indirect import", "test/tools/ports.ts", "test/kill.test.ts"],
  ["a file in a named directory", "test/releases/1/data.tar", "test/upgrade.test.ts"],
  ["a golden file", "src/cli/golden/run.txt", "src/cli/golden/golden.test.ts"],
  ["a file whose path is joined", "test/apps/shop/main.cjs", "test/apps.test.ts"],
  ["a module that CommonJS requires", "test/tools/shop.cjs", "test/apps.test.ts"],
  ["a helper that an example imports", "test/tools/hosts.ts", "test/film.test.ts"],
  ["any document", "docs/guide.md", "test/guide.test.ts"],
])("a change of %s invalidates only the result that depends on it", (_, path, dependent) => {
  expect(invalidatedBy(path)).toEqual([dependent]);
});

test.each(["test/new.test.ts", "bench/results.json"])("%s invalidates no result", (path) => {
  expect(invalidatedBy(path)).toEqual([]);
});
