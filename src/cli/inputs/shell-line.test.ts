// test/processes/map-inputs.test.ts runs the accepted lines in real shells.

import { expect, test } from "vitest";
import { fillCommand } from "./placeholders.ts";

async function warningsOf(typed: readonly [string, ...string[]] | string, items: unknown[]) {
  const warnings: string[] = [];
  const command = await fillCommand(typed, items, { warn: (text) => warnings.push(text) });
  const inputs = command.items[Symbol.asyncIterator]();
  while (!(await inputs.next()).done);
  return warnings;
}

test("the script of a line has variables, and its values are arguments", async () => {
  const { argv } = await fillCommand(`a {} "{.}x{}" '{}' {other}`, ["x"]);
  const script = `_1=$1 _2=$2; set --; a "$_1" "$_2""x$_1" ''"$_1"'' {other}`;
  expect(argv).toEqual(["sh", "-c", script, "sh", "{}", "{.}"]);
});

test.each([
  ["echo $(({n} + 1))", "in arithmetic"],
  ['echo "$(( (1) + {n} ))"', "in arithmetic"],
  ["(( {n} ))", "in arithmetic"],
  ["echo `cat {n}`", "between backticks"],
  ['echo "${x:-{n}}"', "inside ${…}"],
  ["echo $'{n}'", "inside $'…'"],
  ['n=1; echo "${n}"', "directly after $"],
  ["echo \\{n}", "after a backslash"],
  ["echo #{n}", "in a comment"],
  ["echo # no placeholder", "in a comment"],
  ["cat <<END\n{n}\nEND", "here-document"],
  ['echo "$(case a in a) echo {n};; esac)"', "after a case"],
  ["true;", "does not end with a command"],
  ["", "does not end with a command"],
])("the line %j is refused", async (line, message) => {
  await expect(fillCommand(line, [{ n: 1 }])).rejects.toThrow(message);
});

test("a later row cannot put its cell into the script", async () => {
  await expect(warningsOf("echo {} {b}", ["a", { b: "x" }])).rejects.toThrow('has the key "b"');
});

test.each<[readonly [string, ...string[]] | string, string, boolean]>([
  [["sh", "-c", "echo {/}"], "d/ctrl #4 & 5.bam", true],
  [["sh", "-c", "echo {/}"], "my files/Zoë_1.bam", false],
  [["sh", "-c", "cp {} b"], "", true],
  [["env", "/bin/bash", "-o", "pipefail", "-ec", 'cat "{}"'], "a b'", false],
  [["env", "/bin/bash", "-o", "pipefail", "-ec", 'cat "{}"'], "$a", true],
  [["sh", "-c", "cat '{}'"], '$a "b"', false],
  [["sh", "-c", "cat '{}'"], "it's", true],
  [["sh", "-c", 'cat "$1"', "sh", "{}"], "a b", false],
  [["sh", "-c", "{}"], "echo a", false],
  [["wc", "-c", "./{}"], "a b", false],
  ["cat {}", "a b", false],
  ["sh -c 'cat \"$1\"' sh {}", "a b", false],
  ["sh -c 'cat {}'", "a b", true],
  ["eval cat {}", "a b", true],
  ["eval 'cd d; cat {}'", "a b", true],
  ["eval 'cd d'; cat {}", "a b", false],
  ["trap 'rm -f {}.tmp' EXIT", "a b", true],
  ["v={}; trap 'rm -f \"$v\"' EXIT; cat {}", "a b", false],
  ['x=$(sh -c "echo \\"a b\\" {}")', "a b", true],
])("%j with the value %j gets a warning: %s", async (typed, value, isUnsafe) => {
  const warnings = await warningsOf(typed, ["plain", value, value]);
  expect(warnings).toEqual(isUnsafe ? [expect.stringContaining("For input 2,")] : []);
});
