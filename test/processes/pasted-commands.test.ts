// Runs generated lines through GNU parallel with bash, and through `skein map --here --bash` on a real cluster. Stdout, files
// and exit codes must be equal, except that Skein fails a task if a member of a pipeline has failed.

import { existsSync, readFileSync } from "node:fs";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { folderWith } from "../../src/files/folder.fixture.ts";
import { findTool } from "../tools/find-tool.ts";
import {
  canary,
  checkedEndings,
  evaluatingCommands,
  hostileNames,
  commandsEndingWith,
  scripts,
  uncheckedEndings,
} from "./generated-commands.ts";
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
    generated: commandsEndingWith(ending),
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
  ...(await fc.sample(evaluatingCommands, { seed, numRuns: 6 })),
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
  ["skein run --bash 'echo $PASSED'", 0, "of the worker\n", /^$/],
  ["OTHER=mine skein run --bash 'echo ran $OTHER'", 2, "", /--env OTHER/],
  ["OTHER=mine skein run -- sh -c 'echo ran $OTHER'", 2, "", /--env OTHER/],
  ["skein run --bash 'echo ran $OTHER'", 1, "", /line 1: OTHER: unbound/],
  ["skein run --prepare 'false | cat' -- echo ran", 1, "", /Exit codes: 1 0/],
  ["skein map --grid a=1 --bash 'echo {}'", 2, "", /must name the columns/],
  ["echo a,b | skein map --rows - --no-header --bash echo", 2, "", /must name the columns/],
  ["echo a,b | skein map --rows - --no-header -- echo", 2, "", /must name the columns/],
  ["skein map --input 1..1 --grid a=x --bash 'echo {}'", 2, "", /must name the columns/],
  ["skein map --input 1..1 --grid a=x --bash echo", 0, "1 x\n", /^$/],
  ["skein run --bash false", 1, "", /code 1\. To tolerate that/],
  ["skein run --bash absent", 127, "", /`absent` failed with exit code 127\.\n/],
  ["skein run --bash 'absent | cat'", 127, "", /Exit codes: 127 0\.\n/],
  [
    "echo 'echo a' | skein map --input - --bash {}",
    127,
    "",
    /write: -- bash -eo pipefail -c \{\}\n/,
  ],
  ["echo 'false; echo a' | skein map --input - -- bash -eo pipefail -c {}", 1, "", /exit code 1/],
  ["skein run --bash echo a", 2, "", /Quote the entire line/],
  ["skein map --input 1..1 --env PATH=/nowhere --bash 'echo {}'", 127, "", /bash.*not found/],
])("%s exits with %i", async (script, code, stdout, stderr) => {
  expect(await run(script)).toMatchObject({ code, stdout, stderr: expect.stringMatching(stderr) });
});

test("a schedule runs a strict line, with its input as a value", async () => {
  const { stdout } = await run(`skein schedule set strict --cron '0 0 1 1 *' --input '"a;  b"' \\
      --bash 'echo {}; false | cat; echo on'
    skein schedule run strict > /dev/null; skein schedule get strict | grep -o 'echo {}; false'
    skein logs -f "$(skein job list --json --limit 1 | grep -Eom1 '[0-9a-f]{16}')" 2>&1`);
  expect(stdout).toMatch(/^echo \{\}; false\n.*a; {2}b\n.*Exit codes: 1 0/s);
});

test("the advice after a failure names the unsent files of the line, and no word of its wrapper", async () => {
  const { stderr } = await run("skein run --bash 'cat a.txt'", {}, { "a.txt": "", pipeline: "" });
  expect(stderr).toContain("without your a.txt.");
});
