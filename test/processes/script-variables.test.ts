// Generates lines whose scripts set a variable, use it and run each other. Bash is the reference: if a line's output
// depends on the variable's inherited value, --bash must not run it without that variable.

import { execFileSync } from "node:child_process";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { bashCommand } from "../../src/cli/inputs/bash-line.ts";
import { neededVariables } from "../../src/cli/inputs/exported-names.ts";
import { submitterOf } from "../../src/cli/submit/submitter.ts";
import { folderWith } from "../../src/files/folder.fixture.ts";

const uses = [
  'echo "<$NAME>"',
  "echo $((NAME + 1))",
  "awk -f read.awk",
  'source .env; echo "$COPY"',
];
/** These only look like assignments. */
const decoys = [
  ": # export NAME=1\n:",
  ': "To override it: export NAME=1;"',
  ": we read 'NAME'",
  ": <<END\nNAME=1\nEND\n:",
  "export NAME=1 | cat",
  "g() { return; }",
];
const settings = [
  "NAME=1",
  "export NAME=1",
  "declare -x NAME=1",
  "NAME=1; export NAME",
  "export NAME",
  "NAME=1 true",
  "NAME=2$NAME",
  "read -r NAME <<< 1",
  "set -a; source settings.env; set +a",
];
const calls = [
  "bash FILE",
  "source FILE",
  ". ./FILE",
  'bash "./FILE"',
  "NAME=1 bash FILE",
  "NAME=$(echo 1) bash FILE",
  "env NAME=1 bash FILE",
  "bash FILE NAME=1",
  'OPTIONS="-v NAME=1" bash FILE',
  "source FILE | cat",
  'source "$(dirname "$0")/FILE"',
  "bash -c 'NAME=1 bash FILE'",
  'echo "$(bash FILE)"',
  "chmod +x FILE && NAME=1 bash FILE",
];
/** The check cannot know which branches run, so it may refuse more of these lines than it must. */
const branches = [
  "if true; then BODY; fi",
  "if false; then BODY; fi",
  "if true; then :; else BODY; fi",
  "false && BODY",
  "true || { BODY; }",
  "case a in a) :;; b) BODY;; esac",
  "for i in; do BODY; done",
  "for i in 1; do BODY; done",
  "(BODY)",
  "f() { BODY; }",
  "true && return 2> /dev/null; BODY",
];

/** Scripts call only later ones, which prevents recursion. */
const scriptNames = ["a.sh", "b.sh", "c.sh"];

function textOf(callees: readonly string[], wrappers: readonly string[]): fc.Arbitrary<string> {
  const runs = callees.flatMap((file) => calls.map((call) => call.replaceAll("FILE", file)));
  const kinds = [uses, decoys, settings, settings, runs, runs].filter((kind) => kind.length > 0);
  const statement = fc
    .tuple(fc.oneof(...kinds.map((kind) => fc.constantFrom(...kind))), fc.constantFrom(...wrappers))
    .map(([body, wrapper]) => wrapper.replace("BODY", () => body));
  return fc
    .tuple(fc.array(statement, { minLength: 1, maxLength: 3 }), fc.constantFrom("; ", "\n"))
    .map(([statements, separator]) => statements.join(separator));
}

function programsWith(wrappers: readonly string[]): fc.Arbitrary<string[]> {
  return fc.tuple(
    // A line has no directory of its own.
    textOf(scriptNames, wrappers).map((line) => line.replaceAll('$(dirname "$0")', ".")),
    ...scriptNames.map((_, i) => textOf(scriptNames.slice(i + 1), wrappers)),
  );
}

async function judge(program: readonly string[], name: string) {
  const [line = "", ...texts] = program.map((text) => text.replaceAll("NAME", name));
  const at = await folderWith({
    ...Object.fromEntries(scriptNames.map((file, i) => [file, texts[i] ?? ""])),
    ".env": `COPY=$${name}`,
    "settings.env": `${name}=1`,
    "read.awk": `BEGIN { print "<" ENVIRON["${name}"] ">" }`,
  });
  const outputWith = (env: object) =>
    execFileSync("bash", ["-c", `${line}\n:`], {
      cwd: at(),
      env: { PATH: process.env["PATH"], ...env },
      stdio: ["ignore", "pipe", "inherit"],
      encoding: "utf8",
    });
  const isOfSlurm = name.startsWith("SLURM_");
  const refuses = (text: string) => {
    const submitter = submitterOf(text, { cwd: at() }, isOfSlurm ? {} : { [name]: "7" });
    try {
      return bashCommand(text, [], submitter).join().includes(`uses $${name}`);
    } catch (error) {
      expect(String(error)).toContain(`uses $${name}`);
      return true;
    }
  };
  expect(refuses(`export ${name}=1; ${line}`), "after the advised export").toBe(false);
  return { isNeeded: outputWith({ [name]: "7" }) !== outputWith({}), isRefused: refuses(line) };
}

describe.skipIf(process.platform === "win32").each(["LIMIT", "SLURM_JOB_ID"])("%s", (name) => {
  const runs = { numRuns: 200 };

  test("stops every line whose output depends on it", async () => {
    let needed = 0;
    const wrappers = [...branches, ...branches.map(() => "BODY")];
    const property = fc.property(programsWith(wrappers), async (program) => {
      const { isNeeded, isRefused } = await judge(program, name);
      if (isNeeded) expect(isRefused).toBe(true);
      needed += Number(isNeeded);
    });
    await fc.assert(property, runs);
    expect(needed).toBeGreaterThan(runs.numRuns / 10);
  });

  test("stops a line without branches only if its output depends on it", async () => {
    // This assignment uses the variable, whether or not its result is printed.
    const programs = programsWith(["BODY"]).filter((texts) => !texts.join().includes("=2$"));
    const property = fc.property(programs, async (program) => {
      const { isNeeded, isRefused } = await judge(program, name);
      expect(isRefused).toBe(isNeeded);
    });
    await fc.assert(property, runs);
  });
});

test.for([
  ["X=1 python3 -m pkg.run | cat", false],
  ["python3 -m pkg.run; X=1 true", true],
  ["source a/env.sh; echo $X; bash b/env.sh", true],
  ["source b/env.sh; echo $X; bash a/env.sh", false],
  ["bash a/start.sh", true],
] as const)("the scripts of %j are found: X is needed: %s", async ([line, isNeeded]) => {
  const at = await folderWith({
    "pkg/run.py": 'os.environ["X"]',
    "a/env.sh": "Y=1",
    "b/env.sh": "X=1",
    "a/start.sh": 'cd "$(dirname "$0")"\n./job.sh',
    "a/job.sh": "echo $X",
  });
  const command = bashCommand(line, [], submitterOf(line, { cwd: at() }, { X: "7" }));
  expect(command.join().includes("uses $X")).toBe(isNeeded);
});

test.for([
  "TZ=UTC0 printenv",
  "TZ=UTC0 A='x y' printenv",
  "env TZ=UTC0 printenv",
  "export TZ=UTC0;printenv",
  'export TZ=UTC0; all=$(printenv); echo "$all"',
  'all=$(TZ=UTC0 printenv); echo "$all"',
  "bash -c 'TZ=UTC0 printenv'",
  "bash -c 'export TZ=UTC0; printenv'",
  'bash -c "cd .; TZ=UTC0 printenv"',
  'all=$(TZ=UTC0; printenv); echo "$all"',
  "TZ=UTC0; printenv",
  "TZ=UTC0 ; printenv",
  "TZ=UTC0 A=1; printenv",
  "TZ=UTC0 A='x y'; printenv",
  "TZ=UTC0 2>/dev/null; printenv",
  "bash -c 'TZ=UTC0 A=1; printenv'",
])("with --here, %j needs the submitter's time zone unless its program gets another", (line) => {
  expect(needsTimeZone(line)).toBe(!setsTimeZone(line));
});

describe.for([
  `bash -c 'cd "$(pwd)"; TZ=UTC0 printenv'`,
  "MYTZ=1; bash -c 'TZ=UTC0 printenv'",
  "TZ=UTC0 2> /dev/null; printenv",
])("the assignment in %j", (line) => {
  test.fails("reaches the same programs as in bash", () => {
    expect(needsTimeZone(line)).toBe(!setsTimeZone(line));
  });
});

function needsTimeZone(line: string): boolean {
  return neededVariables(line, [], { exported: { TZ: "UTC-9" }, isHere: true }).has("TZ");
}

function setsTimeZone(line: string): boolean {
  const env = { PATH: process.env["PATH"] };
  return execFileSync("bash", ["-c", line], { env, encoding: "utf8" }).includes("TZ=UTC0");
}
