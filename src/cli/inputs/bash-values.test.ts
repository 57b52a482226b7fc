// test/processes/bash-command.test.ts runs the accepted lines in bash.

import { expect, test } from "vitest";
import { fillCommand } from "./placeholders.ts";

type Typed = readonly [string, ...string[]] | string;

async function inputsOf(typed: Typed, items: unknown[]) {
  return await Array.fromAsync((await fillCommand(typed, items)).items);
}

test.each([
  ['n=1; echo "${n}"', "could be a shell's variable"],
  ["echo \\{n}", "after a backslash"],
  ["cat <<'END'\n{n}\nEND", "here-document"],
  ["true;", "does not end with a command"],
  ["", "does not end with a command"],
])("the line %j is refused", async (line, message) => {
  await expect(fillCommand(line, [{ n: 1 }])).rejects.toThrow(message);
});

test.each<[Typed]>([
  [["sh", "-c", "echo {/}"]],
  [["env", "A=1", "/bin/bash", "-o", "pipefail", "-ec", 'cat "{}"']],
  [["timeout", "5", "zsh", "-c", "-e", "--", "cat '{}'"]],
  [["bash", "--norc", "-O", "extglob", "+e", "-lc", "{} {}"]],
  [["fish", "--command", "echo {#}"]],
])("a placeholder in the script of %j is refused, whatever its value", async (typed) => {
  await expect(inputsOf(typed, ["plain"])).rejects.toThrow("inside the script");
});

test.each<[Typed]>([
  [["sh", "-c", 'cat "$1"', "sh", "{}"]],
  [["sh", "-c", "{}"]],
  [["sh", "job.sh", "-c", "x{}"]],
  [["wc", "-c", "./{}"]],
  ["cat {}"],
  ["sh -c 'cat \"$1\"' sh {}"],
  ["eval 'cd d'; cat {}"],
  ["v={}; trap 'rm -f \"$v\"' EXIT; cat {}"],
])("%j accepts a value with a space", async (typed) => {
  expect(await inputsOf(typed, ["a b"])).toHaveLength(1);
});

test.each([
  "sh -c 'cat {}'",
  "eval cat {}",
  "eval 'cd d; cat {}'",
  "trap 'rm -f {}.tmp' EXIT",
  'x=$(sh -c "echo \\"a b\\" {}")',
])("%j refuses a value that would change its inner script", async (line) => {
  await expect(inputsOf(line, ["plain", "a b"])).rejects.toThrow("For input 2,");
});
