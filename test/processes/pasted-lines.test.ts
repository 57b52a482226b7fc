// Runs generated lines through GNU parallel with bash, and through `skein map --here --bash` on a real cluster. Stdout, files
// and exit codes must be equal, except that Skein fails a task if a member of its last pipeline has failed.

import { existsSync, readFileSync } from "node:fs";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { folderWith } from "../../src/files/folder.fixture.ts";
import { findTool } from "../tools/find-tool.ts";
import {
  canary,
  checkedEndings,
  evaluatingLines,
  hostileNames,
  linesEndingWith,
  scripts,
  uncheckedEndings,
} from "./generated-lines.ts";
import { cli, ProcessCluster } from "./process-cluster.ts";
import { filesIn, runScript } from "./user-shell.ts";

const parallel = findTool({ name: "parallel", debian: "parallel" });
const seed = Number(process.env["SKEIN_SEED"] ?? 1);

let cluster: ProcessCluster;
beforeAll(async () => {
  const env = () => ({ PASSED: "of the worker", LC_ALL: "C" });
  cluster = await ProcessCluster.start({
    workers: 1,
    cpus: 2,
    env,
    workerArgs: ["--pass-env", "PASSED"],
  });
});
afterAll(() => cluster[Symbol.asyncDispose]());

async function run(script: string, env = {}, files = {}) {
  const at = await folderWith(files);
  const result = await runScript(script, { cli, cluster, cwd: at(), env });
  expect(existsSync(at(canary)), `${script} with ${JSON.stringify(env)}`).toBe(false);
  return { ...result, files: filesIn(at()) };
}

const endings = [...checkedEndings, ...uncheckedEndings];
const samples = endings.map((ending, i) => {
  const arbitrary = fc.record({
    generated: linesEndingWith(ending),
    names: fc.subarray(hostileNames, { minLength: 5, maxLength: 5 }),
    pattern: fc.constantFrom("*.txt", "./*.txt", "in/*.txt", "*/*.txt", "in/../*.txt"),
  });
  return fc.sample(arbitrary, { seed: seed * endings.length + i, numRuns: 2 });
});
const cases = (await Promise.all(samples)).flat();

describe.skipIf(!parallel)(`with seed ${seed} (needs GNU parallel)`, () => {
  test.for(cases)(
    "line %# gives the same result for $pattern",
    async ({ generated, names, pattern }) => {
      const { line, hiddenCode } = generated;
      const paths = names.flatMap((name, i) => [`${i}${name}.txt`, `in/${i}${name}.txt`]);
      const files = {
        ...scripts,
        ...Object.fromEntries(paths.map((path, i) => [path, `row ${i}\n`.repeat(i % 3)])),
      };
      const logs = await folderWith();
      const env = {
        LINE: line,
        LOGS: logs(),
        GNU: parallel,
        PARALLEL_SHELL: "bash",
        SETTING: "a b c d",
      };
      const [theirs, ours] = await Promise.all([
        run(
          `printf '%s\\0' ${pattern} | "$GNU" -0 -j1 --joblog "$LOGS/theirs" "$LINE"`,
          env,
          files,
        ),
        run(
          `skein map --here --input '${pattern}' --env SETTING="$SETTING" --joblog "$LOGS/ours" --bash "$LINE"`,
          env,
          files,
        ),
      ]);
      const context = `${line}\n${ours.stderr}`;
      expect([ours.stdout, ours.files], context).toEqual([theirs.stdout, theirs.files]);

      const codes = (log: string, cell: RegExp) =>
        [...readFileSync(logs(log), "utf8").matchAll(cell)].map(([, code]) => Number(code));
      const expected = codes("theirs", /^\d+\t:\t(?:[^\t]*\t){4}(\d+)/gm).map(
        (code, i) => code || (i % 2 === 0 ? hiddenCode : 0),
      );
      expect(expected).toHaveLength(names.length);
      expect(codes("ours", /\t(?:succeeded|failed)\t(\d+)/g), context).toEqual(expected);
      expect(ours.code).toBe(expected.some((code) => code !== 0) ? 1 : 0);
    },
  );
});

test.each([
  ["v={}; echo $((v))", `a[$(touch ${canary})]`],
  ["[[ {} -gt 1 ]]", `a[\`touch ${canary}\`]`],
  ["let a[{}]", `$(touch ${canary})`],
  ["echo >& {}.log", `$(touch ${canary})`],
  ...(await fc.sample(evaluatingLines, { seed, numRuns: 6 })),
])("%j refuses %j, which plain bash runs", async (LINE, VALUE) => {
  const at = await folderWith();
  await runScript(
    LINE.replace("{}", () => `'${VALUE}'`),
    { cli, cluster, cwd: at() },
  );
  expect(existsSync(at(canary))).toBe(true);
  const refused = await run('skein map --here --input - --bash "$LINE" <<< "$VALUE"', {
    LINE,
    VALUE,
  });
  expect(refused.code).not.toBe(0);
  expect(refused.stderr).toContain("after --");
});

test.each([
  ["skein run --bash 'yes | head -1'", 0, "y\n", /^$/],
  [
    "echo a | skein run --bash 'xargs -I{} echo {} {2} | (cat; exit 7) | cat'",
    7,
    "a {2}\n",
    /0 7 0/,
  ],
  ["PASSED=mine skein run --bash 'echo $PASSED'", 0, "of the worker\n", /^$/],
  ["OTHER=mine skein run --bash 'echo ran $OTHER'", 2, "", /--pass-env OTHER/],
  ["OTHER=mine skein run -- sh -c 'echo ran $OTHER'", 0, "ran\n", /--pass-env OTHER/],
  ["skein map --grid a=1 --bash 'echo {}'", 2, "", /must name the columns/],
  ["echo a,b | skein map --rows - --no-header --bash echo", 2, "", /must name the columns/],
  ["skein map --input 1..1 --grid a=x --bash 'echo {}'", 2, "", /must name the columns/],
  ["skein map --input 1..1 --grid a=x --bash echo", 0, "1 x\n", /^$/],
  ["skein run --bash echo a", 2, "", /Quote the entire line/],
  ["skein map --input 1..1 --env PATH=/nowhere --bash 'echo {}'", 127, "", /bash.*not found/],
])("%s exits with %i", async (script, code, stdout, stderr) => {
  expect(await run(script)).toMatchObject({ code, stdout, stderr: expect.stringMatching(stderr) });
});

describe("an exported variable that the line does not name", () => {
  const files = {
    "fit.py": 'import os\nprint(os.environ.get("LIMIT", 0))',
    "work.sh": 'work() { echo "${LIMIT:-0}"; }',
    "limit.sh": "export LIMIT=7",
    ".profile": "echo ${LIMIT:+}",
  };

  test.for([
    ["LIMIT", "python3 fit.py"],
    ["LIMIT", "source work.sh; work"],
    ["TZ", "date -d @0 +%H"],
    ["LC_COLLATE", "ls"],
  ])("$0 stops $1 until it is passed", async ([name, LINE]) => {
    const env = { LINE, [name ?? ""]: name === "TZ" ? "UTC-9" : "C" };
    const plain = await run('bash -c "$LINE"', env, files);
    expect(await run('skein run --here --bash "$LINE"', env, files)).toMatchObject({
      code: 2,
      stdout: "",
      stderr: expect.stringContaining(`--env ${name}="$${name}"`),
    });
    const passed = await run(
      `skein run --here --env ${name}="$${name}" --bash "$LINE"`,
      env,
      files,
    );
    expect(passed).toMatchObject({ code: 0, stdout: plain.stdout });
  });

  test.for([
    "LIMIT=7 python3 fit.py",
    "source limit.sh; python3 fit.py; : $LIMIT",
    "source .profile >/dev/null; echo 7",
  ])("is not needed by %s", async (LINE) => {
    const result = await run('skein run --here --bash "$LINE"', { LINE, LIMIT: "9" }, files);
    expect(result).toMatchObject({ code: 0, stdout: "7\n" });
  });
});

test("--resume continues a job from a shell that exports other names", async () => {
  const map = `skein map --here --resume --input 1..2 --bash 'echo {} $PASSED >> ran'`;
  const { files } = await run(`PASSED=mine ${map} && ${map}`);
  expect(files["ran"]?.match(/worker/g)).toHaveLength(2);
});

test("the advice after a failure names the unsent files of the line, and no word of its wrapper", async () => {
  const { stderr } = await run("skein run --bash 'cat a.txt'", {}, { "a.txt": "", pipeline: "" });
  expect(stderr).toContain("without your a.txt.");
});
