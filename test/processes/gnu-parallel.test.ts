// Runs generated file names and lines through GNU parallel and through `skein map`, and compares what they print.
// docs/reference/run-and-map.md lists the differences, and the last test shows that each still exists.

import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import * as fc from "fast-check";
import { startTestCluster, type TestCluster } from "skein/testing";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { placeholdersIn } from "../../src/cli/inputs/braces.ts";
import { folderWith } from "../../src/files/folder.fixture.ts";
import { findTool } from "../tools/find-tool.ts";

const parallel = findTool({ name: "parallel", debian: "parallel" });
const main = fileURLToPath(new URL("../../dist/cli/main.js", import.meta.url));
const seed = Number(process.env["SKEIN_SEED"] ?? 1);
const placeholders = [
  "{}",
  "{.}",
  "{/}",
  "{//}",
  "{/.}",
  "{#}",
  "{1}",
  "{1.}",
  "{1/}",
  "{1//}",
  "{1/.}",
];

const units = [
  ...("ab1..  '\"\\$`*?[]&;|<>()#~!=,%-\tü😀".match(/./gsu) ?? []),
  "{}",
  "{#}",
  "$(id)",
];
const text = (more: readonly string[] = []) =>
  fc.string({ unit: fc.constantFrom(...units, ...more), minLength: 1, maxLength: 7 });
/** It does not begin with a dot, and is not blank. */
const name = (more?: readonly string[]) =>
  text(more).filter((one) => /^[^.]/.test(one) && one.trim() !== "");
const path = (more?: readonly string[]) =>
  fc.array(name(more), { minLength: 1, maxLength: 3 }).map((parts) => parts.join("/"));
const some = <T>(values: fc.Arbitrary<T>, numRuns: number) => fc.sample(values, { seed, numRuns });

describe.skipIf(!parallel)(`with seed ${seed} (needs GNU parallel)`, async () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await startTestCluster({ cpus: 2 });
  });
  afterAll(() => cluster[Symbol.asyncDispose]());

  /** Returns what GNU parallel and Skein print. */
  async function both(theirs: string[], ours: string[], stdin = "", cwd?: string) {
    const home = (await folderWith())();
    const env = {
      PATH: process.env["PATH"],
      HOME: home,
      PARALLEL_SHELL: "/bin/sh",
      SKEIN_URL: cluster.url,
      SKEIN_TOKEN: cluster.token,
    };
    const output = (program: string, args: string[]) =>
      new Promise<string>((resolve, reject) => {
        const child = execFile(program, args, { cwd, env }, (error, stdout) =>
          error ? reject(error) : resolve(stdout),
        );
        child.stdin?.end(stdin);
      });
    return Promise.all([
      output(parallel ?? "", ["-k", ...theirs]),
      output(process.execPath, [main, "map", ...ours]),
    ]);
  }

  async function expectEqual(...args: Parameters<typeof both>) {
    const [theirs, ours] = await both(...args);
    expect(theirs).not.toBe("");
    expect(ours).toBe(theirs);
  }

  const print = ["printf", "<%s>\\n"];
  const paths = await some(path(), 40);
  const lines = paths.join("\n");
  /** --bash refuses what could be a subscript with a substitution, as pasted-commands.test.ts shows. */
  const forBash = (value: string) => (/[$`]/.test(value) ? value.replaceAll("[", "]") : value);

  test("every placeholder has the same value for a line", async () => {
    const command = [...print, ...placeholders, "a{.}b{/}"];
    await expectEqual(["-q", ...command], ["--input", "-", "--", ...command], lines);
  });

  test("a shell line prints the same, with --tag", async () => {
    const line = `printf '<%s>\\n' ${placeholders.join(" ")} x{/.}y | cat; v={}; printf '%s\\n' "$v" "$(printf %s {/})"`;
    await expectEqual(
      ["--tag", line],
      ["--tag", "--input", "-", "--bash", line],
      paths.map(forBash).join("\n"),
    );
  });

  test("a line without a placeholder gets the same argument, also with line breaks in it", async () => {
    const line = "printf '<%s>\\n'";
    const stdin = (await some(path(["\n"]), 20)).map(forBash).join("\0");
    await expectEqual(["-0", line], ["-0", "--input", "-", "--bash", line], stdin);
  });

  test("files that are sent have the same paths and contents", async () => {
    const names = (await some(fc.tuple(name(), name(["\n"])), 20))
      .map(([folder, file]) => forBash(`d${folder}/${file}`))
      .toSorted();
    const at = await folderWith(Object.fromEntries(names.map((one, i) => [one, `${i}\n`])));
    const line = `printf '<%s>\\n' ${placeholders.join(" ")}; cat {}`;
    const ours = ["--tag", "--input", "*/*", "--send", "--bash", line];
    await expectEqual(["--tag", "-0", line], ours, [...new Set(names)].join("\0"), at());
  });

  test("a grid has the same combinations in the same order, with --tag", async () => {
    const words = await some(
      name().filter((one) => one === one.trim() && !/\.\.|\\$/.test(one)),
      3,
    );
    const list = words.map((one) => one.replaceAll(",", "\\,")).join(",");
    const line = "printf '<%s>\\n' {1} {1/.} {word} {rate} {3} {#}";
    const inputs = await some(path(), 3);
    const sources = [
      ":::",
      "in",
      ...inputs,
      ":::",
      "word",
      ...words,
      ":::",
      "rate",
      "0.9",
      "1.0",
      "1.1",
    ];
    const grid = ["--grid", `word=${list}`, "--grid", "rate=0.9..1.1..0.1"];
    const literal = placeholdersIn(words).flatMap((mark) => ["--literal", `{${mark}}`]);
    const ours = ["--tag", "--input", "-", ...grid, ...literal, "--bash", line];
    // --header would split values at tabs. No generated value has an @.
    const header = ["--header", ":", "--colsep", "@", "--trim", "n"];
    await expectEqual(["--tag", ...header, line, ...sources], ours, inputs.join("\n"));
  });

  test.each([
    ["echo {.} {/.}", "d/.profile\n", "d/ \n", "d/.profile .profile\n"],
    ["echo {#}", "a\n\nb\n", "1\n2\n3\n", "1\n2\n"],
    ["printf '<%s>' {}", "a\r\n", "<a\r>", "<a>"],
    ['echo "{}"', "a b\n", "'a b'\n", "a b\n"],
    ["true{#} || echo {}", "a;echo b\n", "a\nb\n", "a;echo b\n"],
  ])("the manual lists how %s differs for %j", async (line, stdin, ...printed) => {
    expect(await both([line], ["--input", "-", "--bash", line], stdin)).toEqual(printed);
  });
});
