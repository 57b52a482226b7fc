import { resolve } from "node:path";
import { expect, test } from "vitest";
import { folderWith } from "../../files/folder.fixture.ts";
import { commandArguments } from "../../values/command-input.ts";
import { fakeIo } from "../fakes.fixture.ts";
import { Cli } from "../invocation/cli.ts";
import type { CommandFlags } from "./command-options.ts";
import { sayUnsent, unsentIn } from "./unsent-files.ts";

const files = { "fit.py": "", "my data.csv": "", "small/a": "", make: "", "log.txt": "" };

test.each<[string[], CommandFlags & { out?: string }, string[]]>([
  [["python3", "fit.py", "other.py"], {}, ["fit.py"]],
  [["wc", "my data.csv"], {}, ["my data.csv"]],
  [["prog", "--data=my data.csv", "-Ismall"], {}, ["my data.csv", "small"]],
  [["ffmpeg", "-i", "/in/a.mp4", "small/new.mp4"], {}, ["small"]],
  [["sh", "-c", "python3 ./fit.py<'my data.csv' > log.txt"], {}, ["fit.py", "my data.csv"]],
  [["sh", "-c", "cat *.csv >small/all"], {}, ["my data.csv", "small"]],
  [["make", ".", "..", "*", "", "$SKEIN_OUT/fit.py", "a\0b"], {}, []],
  [["python3", "fit.py", "small/a"], { in: ["fit.py"] }, ["small"]],
  [["cat", "small/a"], { in: ["small/a"] }, ["small"]],
  [["python3", "fit.py", "small/a"], { dir: ".", exclude: ["small"] }, ["small"]],
  [["python3", "fit.py"], { dir: "small" }, ["fit.py"]],
  [["sh", "-c", "small -c fit.py"], { out: "small" }, ["fit.py"]],
  [["sh", "-c", "small -c fit.py"], { out: "small/{#}" }, ["fit.py"]],
  [["cat", "small/a"], { out: "small/results" }, ["small"]],
  [["python3", "fit.py"], { cwd: "." }, []],
])("the command %j with %j lacks %j", async (argv, flags, lacking) => {
  const at = await folderWith(files);
  expect(unsentIn(argv, flags, at()).toSorted()).toEqual(lacking);
});

function saidAfter(typed: readonly string[], input: unknown, flags: CommandFlags = {}): string {
  const io = fakeIo();
  const cli = new Cli(io, { debug: false, noColor: true, ascii: false, behindDashes: typed });
  const argv = commandArguments({ argv: typed, fill: "fields" }, JSON.stringify(input));
  sayUnsent(argv, flags, cli, input);
  return io.text.stderr;
}

const sent = { "{file}": { name: "docs/README.md" }, ".": "docs/README", "//": "docs" };

test.each<[string[], unknown, RegExp]>([
  [["wc", "{}"], resolve("README.md"), /does not share this disk.*send: +--send\n/s],
  [["wc", "{}"], "docs/README.md", /without your docs\/README.md\..*send: +--send\s/s],
  [["wc", "{a}", "{b}"], { a: "LICENSE", b: resolve("README.md") }, /--send --in '{a}' --in '{b}'/],
  [["wc", "docs/{n}.md", "LICENSE"], { n: "commands" }, /--send --in 'docs\/{n}.md' --in LICENSE/],
  [
    ["wc", "{//}/commands.md"],
    sent,
    /your docs\/commands.md\..*--send --in '{\/\/}\/commands.md'/s,
  ],
  [["wc", resolve("LICENSE"), "{}"], 1, /does not share this disk.*base name: --in \S+LICENSE/s],
  [["wc", "{.}.md", "{//}"], sent, /^$/],
  [["wc", "{}"], "/no/such/file", /^$/],
])("after the failure of %j for %j, the advice is %s", (typed, input, advice) => {
  expect(saidAfter(typed, input)).toMatch(advice);
  expect(saidAfter(typed, input, { cwd: "." })).toBe("");
});
