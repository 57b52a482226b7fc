import { expect, test } from "vitest";
import { folderWith } from "../../files/folder.fixture.ts";
import { checkVariables } from "./missing-variables.ts";

const exported = { DRY: "1", HOME: "/" };
const files = {
  "reads.sh": 'DRY=${DRY:-0}\n[ "$DRY" = 1 ] || rm a',
  "my job": "echo $DRY",
  "sets.sh": "# Overrides $DRY.\nexport DRY=1",
  "bin/outer": '#!/bin/bash\nsource "$(dirname "$0")/lib.sh"',
  "bin/lib.sh": "echo $DRY",
  "pkg/fit.py": 'import os\nprint(os.environ.get("DRY", 0))',
  "fit.mjs": "console.log(process.env.DRY);",
  "notes.txt": "$DRY",
  "array.sh": "echo ${SLURM_ARRAY_TASK_ID:-1} ${SLURM_CPUS_PER_TASK:-1}",
};

test.each([
  ["echo ${DRY:-0}"],
  ["echo $((DRY + 1))"],
  ["echo $DRY; DRY=1"],
  ["bash -c 'echo $DRY'"],
  [`awk 'BEGIN {print ENVIRON["DRY"]}'`],
  ["bash reads.sh"],
  ["sh 'my job'"],
  ["bin/outer {}"],
  ["python3 -m pkg.fit"],
  ["bash sets.sh; echo $DRY"],
  [["./reads.sh"]],
  [["bash", "my job"]],
  [["timeout", "5", "sh", "-c", "echo $DRY"]],
  [["python3", "pkg/fit.py"]],
  [["node", "fit.mjs"]],
])("%j is refused unless it gets the exported variable", async (typed) => {
  const cwd = (await folderWith(files))();
  expect(() => checkVariables(typed, { dir: cwd }, exported)).toThrow("uses $DRY,");
  checkVariables(typed, { dir: cwd, env: { DRY: "" } }, exported);
  checkVariables(typed, { cwd, here: true }, exported);
  checkVariables(typed, { dir: cwd }, {});
});

test.each([
  ["echo $HOME $DRY_RUN \\$DRY"],
  ["DRY=1; echo $DRY"],
  ["for DRY in 1; do echo $DRY; done"],
  ["while read -r a DRY; do echo $DRY; done"],
  ["DRY=1 bash reads.sh"],
  ["source sets.sh; echo $DRY; node fit.mjs"],
  ["cat notes.txt"],
  [["echo", "$DRY"]],
  [["env", "DRY=1", "bash", "reads.sh"]],
])("%j does not need the exported variable", async (typed) => {
  const dir = (await folderWith(files))();
  expect(() => checkVariables(typed, { dir }, exported)).not.toThrow();
});

test("a script that --in sends is found by its base name", async () => {
  const at = await folderWith(files);
  const flags = { in: [at("bin/lib.sh")] };
  expect(() => checkVariables(["sh", "lib.sh"], flags, exported)).toThrow("lib.sh uses $DRY");
});

test("a variable of a Slurm array or of GNU parallel is refused unless something sets it", async () => {
  const flags = { cwd: (await folderWith(files))(), here: true };
  const check = (typed: string | string[]) => () => checkVariables(typed, flags, {});
  expect(check(["bash", "array.sh"])).toThrow("array.sh uses $SLURM_ARRAY_TASK_ID, which");
  expect(check("echo $PARALLEL_SEQ")).toThrow("$PARALLEL_SEQ");
  expect(check("export SLURM_ARRAY_TASK_ID={}; bash array.sh")).not.toThrow();
});
