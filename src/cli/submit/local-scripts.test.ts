import { chmod } from "node:fs/promises";
import { expect, test } from "vitest";
import { folderWith } from "../../files/folder.fixture.ts";
import { bashCommand } from "../inputs/bash-line.ts";
import { localScripts } from "./local-scripts.ts";

const files = {
  "bin/fit": "#!/bin/sh",
  "a b.py": "",
  "a.py": "",
  "out.js": "",
  prog: "",
  data: "",
};

test.each([
  ["bin/fit {} data out.js", ["bin/fit"]],
  ["N=1 timeout 5 ./bin/fit {}", ["./bin/fit"]],
  ["fit {} data", ["fit"]],
  ["cd bin && ./fit {}", ["./fit"]],
  ["python3 -W ignore 'a b.py' a.py {} | awk -f prog data >> out.js", ["a b.py", "prog"]],
  ["uv run python -m a {}", ["a.py"]],
  ["blender -b data --output=out.js --python=a.py {}", ["a.py"]],
  [`sh -ec '. ./prog' {}; echo "$(python a.py)"`, ["./prog", "a.py"]],
  ["grep {} a.py | tee out.js # sh prog", []],
  ["python -u {} data; perl -ne print data; sh missing data", []],
  ["generate {} > out.js; node out.js", []],
])("the scripts of %s are %j", async (line, names) => {
  const at = await folderWith(files);
  await chmod(at("bin/fit"), 0o755);
  const found = localScripts({ argv: bashCommand(line, [""]), cwd: at(), env: { PATH: "bin" } });
  expect(found.map(({ name }) => name)).toEqual(names);
});

test("a command that runs in its own directory reaches a local script only by its absolute path", async () => {
  const at = await folderWith(files);
  expect(localScripts({ argv: ["sh", "LICENSE"] })).toEqual([]);
  expect(localScripts({ argv: ["sh", at("prog")] })).toHaveLength(1);
});
