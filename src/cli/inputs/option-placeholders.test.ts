import { expect, test } from "vitest";
import { commandArguments } from "../../values/command-input.ts";
import { encodeValue } from "../../values/encode.ts";
import { inputLabel } from "../../display/input-label.ts";
import { run } from "../fakes.fixture.ts";
import { fillCommand } from "./placeholders.ts";

async function map(flags: string, stdin = "") {
  const { stderr, ...rest } = await run(`map --dry-run ${flags}`, { stdin });
  return { ...rest, stderr: stderr.replaceAll(/\s+/g, " ") };
}

test.each([
  ["--input 0..1 -- env SHARD={} job", "env SHARD=0 job\nenv SHARD=1 job\n"],
  ["--input 7..7 --env F={print} -- job", "job 7\n"],
  ["--grid n=7 --env F={n} --literal {n} -- job {1} {n}", "job 7 '{n}'\n"],
  ["--input 7..7 --literal {} -- find {1} -exec rm {} +", "find 7 -exec rm '{}' +\n"],
  ["--input 7..7 --literal {epoch} --label a={epoch} -- fit {epoch}", "fit '{epoch}' 7\n"],
])("%s runs %j", async (flags, stdout) => {
  expect(await map(flags)).toEqual({ code: 0, stdout, stderr: "" });
});

test("literal braces reach the script of a line, and stay out of the task's label", async () => {
  const command = await fillCommand("jq '{name}' {2}", [{ name: "a", file: "b" }], {
    literal: ["name"],
  });
  const input = encodeValue((await Array.fromAsync(command.items))[0]);
  expect(commandArguments(command, input)[2]).toContain("jq '{name}'");
  expect(inputLabel(input)).toBe("name=a file=b");
});

test.each([
  "--out res/{}",
  "--out res/{n}",
  "--concurrency {n}=1",
  "--tenant {n}",
  "--label s={n}",
  "--joblog log-{n}.tsv",
  "--name {n}",
  "--cwd {//}",
  "--key {#}",
  "--grid o={n}.txt",
  "--env {n}=1",
  "--env FILTER={n}",
  "--env OPTIONS={}",
  `--env 'CONFIG={"plugins":{}}'`,
  "--env OUT={out}",
  "--prepare 'touch {}'",
])("%s is refused", async (flags) => {
  const stderr = expect.stringContaining(`${flags.split(" ")[0]} applies to the entire job`);
  expect(await map(`--grid n=1 ${flags} -- x {n}`)).toEqual({ code: 2, stdout: "", stderr });
});

test.each([
  ["--input 1..2 --env SHARD={} -- job", "env NAME={} PROGRAM"],
  ["--input 1..2 --literal name -- x", "one pair of braces"],
  ["--input 1..2 --literal {} -- x {}", "without its input"],
  ["--rows - -- x {Sample ID}.bam", "has split {Sample ID}"],
])("%s is refused with the reason", async (flags, why) => {
  const stderr = expect.stringContaining(why);
  expect(await map(flags, "Sample ID\ns1\n")).toEqual({ code: 2, stdout: "", stderr });
});
