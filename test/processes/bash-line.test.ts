import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { commandArguments } from "../../src/protocol/data/command-input.ts";
import { lineOf } from "../../src/protocol/wrapped-line.ts";
import { run as runCli } from "../../src/cli/fakes.fixture.ts";
import { bashCommand } from "../../src/cli/inputs/bash-line.ts";
import { dialectChecks } from "../../src/cli/inputs/line-checks.ts";
import { shellNotices, unknownNotices } from "../../src/cli/inputs/line-notices.ts";
import { shellCommand } from "../../src/cli/inputs/shell-line.ts";

const exported = { X: "private", "BASH_FUNC_f%%": "() { :; }" };
const command = (line: string) => bashCommand(line, [""], { exported });

function run(line: string, value = "3", env = {}) {
  const args = commandArguments({ argv: command(line) }, JSON.stringify(value)).slice(1);
  return spawnSync("bash", args, {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "pipe"],
    env: { PATH: process.env["PATH"], ...env },
  });
}

describe.skipIf(process.platform === "win32")("in bash", () => {
  test.each([
    "echo `echo {}` \"`echo {}`\" $(({} + 1)) {a,b}{} {1..3} $'{}\\t' # it's {}",
    "cat <<E\nit's {}\nE",
    "s=abcdef; a=(a b c d); { echo ${s:{}} ${u:-{}} ${a[{}]}; };",
    "echo $(case {} in 3) echo '{}';; esac) &",
    "set -eu; trap 'echo $?' EXIT; yes {} | head -1",
    "if false | grep -q {}; then echo y; fi",
    "! false | false",
    "false | false || true",
    "false | cat || true",
    "(false | cat) || :",
    "for i in 1; do false | cat || true; done",
    "! (false | cat)",
    "g() { false | cat; }; if g; then echo y; fi",
    "g() { false | $1; }; g false || echo $?; g false",
    "g() { false; return; }; g",
    "g() { echo {}; }; export -f g; bash -c g",
    "set -eu; for i in 1 2; do echo $?; [ $i = 2 ] && echo y; done",
    "for i in; do false | cat; done",
    "(cat <<E)\n{}\nE",
    "{ cat <<E; }\n{}\nE",
    "a=(1 {})",
    "cat <(false | cat) $(false | cat)",
    "((({} + (1)) > (2)))",
    "(( ((1 + {}) * 2) > 2 ))",
    "echo done }",
    "g() (echo {})",
    "for ((X=0; X<{}; X++)); do echo $X; done; exit 4",
    "X={}; echo $X f",
    "echo '$X'; exec echo {}",
    "false | cat; echo ${PIPESTATUS[@]}",
    "set -e; echo {} | false; echo no",
    "set -e; false && echo | cat; echo $?; echo | false || echo $?",
    "trap 'echo err' ERR; echo | false; echo | cat",
    "trap 'echo $?; exit' EXIT; echo {} | (exit 5)",
    "cat <<E | cat && echo y\n$(echo {}) | done\nE",
    "echo {} | \\\n cat |\n # c\n cat \\\n && echo y",
    "case {} in (1|2) :;; 3) echo a | cat ;& *) echo b | cat; esac",
    "[[ a =~ (a|b) && ( -n {} || x ) ]] && echo | cat",
    "for do in do done; do echo $do | cat; done 2> /dev/null",
    "g() { echo $1 | cat; (($1)) || return 0; g $(($1 - 1)); }; g {}",
    "g() { echo {} | cat; }; export -f g; g && bash -euc g",
    "false | cat & wait",
    "false | cat && exit 6",
  ])("%j gives the result of the plain line", (line) => {
    const { stdout, status } = spawnSync("bash", ["-c", line.replaceAll("{}", "3")], {
      encoding: "utf8",
    });
    expect(run(line)).toMatchObject({ stdout, status, stderr: "" });
  });

  test.each([
    "P",
    "P;",
    "P # c",
    "trap : EXIT; P",
    "for i in 1; do P; done",
    "P <<E\nx\nE",
    "P; exit",
    "P; exit $? # c",
    "P || exit 1",
    "g() { { :; }; P; }; g 'a;b' 2>&1",
    "g () \n{ \n    P\n}; cd / && g",
    "function g { P; return $?; }; h() { g; }; h",
    "while read -r a; do P; done < <(echo a)",
    "P && :",
    "P && exit 0",
    "set -eu; P && echo | cat || exit 1",
    "g() { P; }; g; g && :",
    "for i in 1 2; do [ $i = 2 ] || P; done",
    "case a in a) P;; esac",
  ])("%j fails with the exit code of a member of the pipeline P", (line) => {
    expect(run(line.replace("P", "(exit {}) | cat")).status).toBe(3);
  });

  test.each([
    "(P)",
    "( (echo $((1)); P) ) > $(echo /dev/null)",
    "echo a | (cat; P)",
    "for ((i = 0; i < 2; i++)); do (P); done",
    "(cd /; P) >/dev/null",
    "(P; exit) 2>&1 && :",
    "(P) || exit 9",
    "echo a | while read -r a; do P; done | cat",
  ])("%j fails if a member of the pipeline P does, in a subshell", (line) => {
    expect(run(line.replace("P", "(exit {}) | cat")).status).toBe(1);
  });

  test.each(["P; :", "P; exit 0", "g() { P; }; g; echo | cat"])(
    "%j succeeds as in bash, and warns of the pipeline P",
    (line) => {
      expect(run(line.replace("P", "(exit {}) | cat"))).toMatchObject({
        status: 0,
        stderr: expect.stringMatching(/^skein: A member of an earlier .* Exit codes: 3 0\n$/),
      });
    },
  );

  test.each([`sh -c 'echo "$1"' sh {}`, `v={}; trap 'echo "$v"' EXIT`, `echo {} | grep -v a.sh`])(
    "%j passes a value that would be code in a script",
    (line) => {
      expect(run(line, "$(a); b").stdout).toBe("$(a); b\n");
    },
  );

  test.each([
    ["v={}; echo $((v))", "a[$(echo)]"],
    ["let {}{}", "$(echo)]+a["],
    ["let a[{}]", "$(echo)"],
    ["a=([{}]=1)", "$(echo)"],
    ["echo >& /dev/{}", "$(echo null)"],
    ["declare -a a={}", "($(echo))"],
  ])("%j refuses the value %j on the worker", (line, value) => {
    expect(run(line, value).stderr).toContain("after --");
  });

  test.each([
    "echo ${X:-1}",
    "echo $((X))",
    "X=$X:a; :",
    `awk 'BEGIN {print ENVIRON["X"]}'`,
    "bash -c 'echo $X'",
    "f {}",
    "bash -c 'f {}'",
  ])("%j runs only if the command has the exported name", (line) => {
    expect(run(`echo ran; ${line}`)).toMatchObject({ status: 2, stdout: "" });
    expect(run(line, "3", exported).status).toBe(0);
    expect(command(line).join()).not.toContain("private");
  });
});

test.each([
  "echo {2}",
  "echo {%}",
  "echo $PARALLEL_JOBSLOT",
  "echo {input.reads}",
  "echo user@{2}",
  "echo {= s/a/b/ =}",
  "echo {1..{}}",
  "echo {} |",
  "cat <<E\n{}",
  "if echo {} | cat; then :",
  'GPU="{%}" train {}',
  'echo "{} {2}"',
  'set -euo pipefail; wc "$1" {}',
  'sed -n "${SLURM_ARRAY_TASK_ID}p" {}',
])("%j is refused", (line) => {
  expect(() => command(line)).toThrow("--bash:");
});

test.each([
  `grep -E "[0-9]{2}" {} | awk '{print $1}'`,
  'set -- {}; wc "$1"',
  "SLURM_ARRAY_TASK_ID={}; echo $SLURM_ARRAY_TASK_ID",
])("%j is accepted", (line) => {
  expect(lineOf(command(line))).toBe(line);
});

const running = (line: string, text: string) => () =>
  bashCommand(line, [""], { exported, scripts: [{ name: "job.sh", text, isShell: true }] });

test("a script may use one of Slurm's variables only if it is set, or has a default", () => {
  const line = "SLURM_ARRAY_TASK_ID={} bash job.sh";
  expect(running(line, "mkdir $SLURM_JOB_ID")).toThrow("job.sh uses $SLURM_JOB_ID");
  expect(running("bash job.sh", "echo ${SLURM_ARRAY_TASK_ID}")).toThrow("$SLURM_ARRAY_TASK_ID");
  expect(running("cd $SLURM_SUBMIT_DIR; bash job.sh", "")).toThrow("$SLURM_SUBMIT_DIR");
  expect(running(line, "echo $SLURM_ARRAY_TASK_ID ${SLURM_CPUS_PER_TASK:-1}")).not.toThrow();
  expect(running(line, "echo ${SLURM_ARRAY_TASK_COUNT:-5}")).toThrow("$SLURM_ARRAY_TASK_COUNT");
  expect(running("SLURM_JOB_ID={}; bash job.sh", "echo $SLURM_JOB_ID")).toThrow("$SLURM_JOB_ID");
  const python = { name: "a.py", text: 'os.getenv("SLURM_ARRAY_TASK_ID", 0)', isShell: false };
  expect(() => bashCommand("python a.py", [], { exported, scripts: [python] })).toThrow(
    "a.py uses",
  );
});

test.each([
  ["f() { local X=1; echo $X; }; echo $X", true],
  ["X=1 a; echo $X", true],
  ["a && { X=1; }; echo $X", true],
  ["a && export A=1 X=1; echo $X", true],
  ["(X=1; a); echo $X", true],
  ["(X=1); case a in a) b;; esac; echo $X", true],
  ["X=1; case a in a) if b; then (c); fi;; esac; echo $X", false],
  ["a && b\nX=1\necho $X", false],
  ["f() { local X=1; { a; }; echo $X; }", false],
  ["X=1 Y=$(a b); echo $X", false],
  ["export X=1 Y; echo $X", false],
  ["while getopts s: o; do case $o in s) X=$OPTARG;; esac; done; echo ${X:-1}", true],
  ['[ -n "$2" ] && X=$2\necho $X', true],
  ["if a; then X=1; fi; echo $X", true],
  ["if a; then X=1; else echo $X; fi", true],
  ["case a in a) b; X=1;; b) echo $X;; esac", true],
  ["if a; then X=1; if b; then c; else d; fi; echo $X; fi", false],
  ["if a; then X=1; fi; X=2; echo $X", false],
  ["X=1; if a; then echo done; fi; echo $X", false],
  ["cd a && X=1 && echo $X", false],
  ["for X in a; do b; done; while read X; do echo $X; done", false],
])("an assignment hides an exported variable only if it is certain: %j", (text, isNeeded) => {
  expect(running("bash job.sh", text)()[2]?.includes("job.sh uses $X")).toBe(isNeeded);
});

test.each([
  ["bash inner.sh", true],
  ["X=1; echo $X", true],
  ["# X=1 bash inner.sh\nbash inner.sh", true],
  ["X=1 bash inner.sh", false],
  ["export X=1; bash inner.sh", false],
  ["X=1; source inner.sh", false],
  ["read X; source inner.sh", false],
])(
  "a script's own script needs an exported variable unless it is passed on: %j",
  (text, isNeeded) => {
    const scripts = [
      { name: "outer.sh", text, isShell: true },
      { name: "inner.sh", text: "echo $X", isShell: true },
    ];
    const [, , script] = bashCommand("bash outer.sh", [""], { exported, scripts });
    expect(script?.includes("inner.sh uses $X")).toBe(isNeeded);
  },
);

test("inputs that run as lines get the notices of a typed line, each once", async () => {
  const noticesOf = async (shell: string) => {
    const given = { stdin: "a &> log\necho $X\necho $X\n", env: exported };
    const { stderr } = await runCli(`map --dry-run --text --input - -- ${shell} -c {}`, given);
    return stderr.match(/An input uses \S+/g);
  };
  expect(await noticesOf("sh")).toEqual(["An input uses &>,", "An input uses $X,"]);
  expect(await noticesOf("bash")).toEqual(["An input uses $X,"]);
});

test("Slurm's variables get a notice in the released forms, and the advised line sets them", async () => {
  const folder = mkdtempSync(join(tmpdir(), "skein-slurm-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const script = join(folder, "job.sh");
  writeFileSync(script, "echo $((SLURM_JOBID % 1000)) $SLURM_ARRAY_TASK_ID $SLURM_CPUS_PER_TASK");
  const map = (command: string) => runCli(`map --dry-run --input 1..1 ${command}`);
  const outer = async (text: string) => {
    writeFileSync(join(folder, "outer.sh"), `#!/bin/bash\n# It's a job.\n${text}\n`);
    return (await map(`--bash 'bash ${folder}/outer.sh'`)).stderr;
  };
  expect(await outer(`bash ${folder}/outer.sh\nsource ${script}`)).toContain("$SLURM_JOBID");
  expect(await outer(`# SLURM_JOBID=1 bash a\nbash ${script}`)).toContain("$SLURM_JOBID");
  expect(await outer("echo $SLURM_NNODES $SLURM_CONF")).toMatch(/uses \$SLURM_NNODES,\s+which/);
  expect(await outer(`export SLURM_JOBID=1\nbash ${script}`)).not.toContain("SLURM_JOBID");
  expect((await map(`-- bash ${script}`)).stderr).toContain("$SLURM_JOBID");
  const { stderr } = await map(`--bash 'bash ${script}'`);
  const [advice] = /export .*;/.exec(stderr.replace(/\s+/g, " ")) ?? [];
  const env = { SKEIN_JOB: "00003e9abcdef012", SKEIN_TASK: "4", SKEIN_CPUS: "2" };
  expect(run(`${advice} bash ${script}`, "3", env).stdout).toBe("5 3 2\n");
  expect((await map(`--bash '${advice} bash ${script}'`)).code).toBe(0);
});

test.each([
  "echo {} >> $T/$$; cat $T/$$",
  "[ {} = 1 ] && return; echo {}",
  ": $((n+=1)); echo {} $n",
  "echo {} $v; : ${v:=set}",
  "command cd ..; echo {} $PWD",
  "echo {} $i; for i in a; do :; done",
  "\\cd ..; echo {} $PWD",
  'c"d" ..; echo {} $PWD',
  "$(echo cd) ..; echo {} $PWD",
  "[ {} = 2 ] || echo ${nope?}; echo {}",
  "[ {} = 2 ] || : > $T/no/file; echo {}",
])("a dry run of %j gives each line its own shell", async (line) => {
  const T = mkdtempSync(join(tmpdir(), "skein-dry-"));
  onTestFinished(() => rmSync(T, { recursive: true }));
  const sh = (input: string) =>
    spawnSync("sh", { input, encoding: "utf8", env: { PATH: process.env["PATH"], T } }).stdout;
  const { stdout } = await runCli(`map --input 1..2 --dry-run --shell '${line}'`);
  expect(sh(stdout)).toBe(sh(line.replaceAll("{}", "1")) + sh(line.replaceAll("{}", "2")));
});

test("the line can be recovered from both wrappers", () => {
  const line = `echo {} 'a{}' | cat && exit; a | cat "b{}c" &> log # c`;
  expect([command(line), shellCommand(line, [""])].map((argv) => lineOf(argv))).toEqual([
    line,
    line,
  ]);
});

test("the released forms report only what differs", () => {
  expect(dialectChecks("[[ a ]] &> b; ((1))", [])).toHaveLength(3);
  expect(dialectChecks("echo '&>' [[ $((1)); grep 'a$'", [])).toEqual([]);
  expect(dialectChecks('if [ -n "$BASH_VERSION" ]; then [[ a ]]; fi', [])).toEqual([]);
  expect(shellNotices("a $X | b", { cache: true }, exported)).toHaveLength(2);
  expect(unknownNotices(["echo", "{2}"], [""], [])).toHaveLength(1);
  expect(unknownNotices("awk '{print}' {}", [""], [])).toEqual([]);
});

test.each([
  ["cp a.{x,y} {1..3}", "{x,y}, {1..3}"],
  ["source env.sh; a", "source"],
  [["sh", "-c", "a &> log"], "&>"],
  [["sh", "-c", '[ "$a" == b ]'], "=="],
  [["/bin/bash", "-ec", "a | b"], "pipeline"],
  [["sh", "-c", "echo $X"], "--pass-env X"],
])("%j gets one notice about %s", (typed, subject) => {
  expect(shellNotices(typed, { cache: true }, exported)).toEqual([
    expect.stringContaining(subject),
  ]);
});

test.each([
  ["awk '{print $1,$X}' {}"],
  ["case {} in a|b) :;; c | d) :;; esac"],
  [["bash", "-o", "pipefail", "-c", "a {x,y} | b &> log"]],
  [["sh", "script.sh", "-c", "a | b"]],
])("%j gets no notice", (typed) => {
  expect(shellNotices(typed, { cache: true }, exported)).toEqual([]);
});
