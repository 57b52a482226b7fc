import { spawnSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { commandArguments } from "../../src/protocol/data/command-input.ts";
import { lineOf } from "../../src/protocol/wrapped-line.ts";
import { bashCommand } from "../../src/cli/inputs/bash-line.ts";

const command = (line: string) => bashCommand(line, [""]);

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

test("the line can be recovered from its wrapper", () => {
  const line = `echo {} 'a{}' | cat && exit; a | cat "b{}c" &> log # c`;
  expect(lineOf(command(line))).toBe(line);
});
