import { spawnSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { commandArguments } from "../../src/values/command-input.ts";
import { lineOf } from "../../src/text/shell/wrapped-command.ts";
import { bashCommand } from "../../src/cli/inputs/bash-command.ts";
import { fillCommand } from "../../src/cli/inputs/placeholders.ts";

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
    "if seq 1000000 | grep -q {}; then echo y; else echo n; fi",
    "x=$(seq 1000000 | head -{}); echo $x",
    "{ for i in 1 2; do seq 1000000; echo $i >&3; done | head -1 > /dev/null; } 3>&1",
    "{ false || true; } | cat",
    "if x=$(false); then echo y; else echo n $?; fi",
    "echo a | awk '{exit $NF != 0}' || echo n",
    "g() { local v=1; test $v = 2; }; x=$(g) || echo n",
    'set +e; false; false | cat; echo ${PIPESTATUS[@]} "$(false)"',
    'set +u; echo $U; echo a | test "$U" || echo n',
    "set -o pipefail; false | cat || echo handled",
    "echo a b | cat; : c; echo $_ ${PIPESTATUS[@]}; false || echo $_ $?",
    "[[ ab =~ a(b) ]] && echo ${BASH_REMATCH[1]}",
    "echo $LINENO\necho $LINENO",
    "g() { :; }; f() { trap 'echo left' RETURN; g; echo body; }; f",
    "bash -c 'false | cat; false; echo $U $-'",
    "shopt -s extglob\necho /de+(v)",
    "g() { echo {}; }; export -f g; bash -c g",
    "set -eu; for i in 1 2; do echo $?; [ $i = 2 ] && echo y; done",
    "for i in; do false | cat; done",
    "(cat <<E)\n{}\nE",
    "{ cat <<E; }\n{}\nE",
    "a=(1 {})",
    "((({} + (1)) > (2)))",
    "(( ((1 + {}) * 2) > 2 ))",
    "echo done }",
    "g() (echo {})",
    "for ((X=0; X<{}; X++)); do echo $X; done; exit 4",
    "X={}; echo $X f",
    "echo '$X'; exec echo {}",
    "set -e; false && echo | cat; echo $?; true | false || echo $?",
    "trap 'echo $?; exit' EXIT; exit 5",
    "cat <<E | cat && echo y\n$(echo {}) | done\nE",
    "echo {} | \\\n cat |\n # c\n cat \\\n && echo y",
    "case {} in (1|2) :;; 3) echo a | cat ;& *) echo b | cat; esac",
    "[[ a =~ (a|b) && ( -n {} || x ) ]] && echo | cat",
    "for do in do done; do echo $do | cat; done 2> /dev/null",
    "g() { echo $1 | cat; (($1)) || return 0; g $(($1 - 1)); }; g {}",
    "g() { echo {} | cat; }; export -f g; g && bash -euc g",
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
    "P; exit 0",
    "P; exec true",
    "if P; then :; fi",
    "IFS=; P; :",
    "(P); :",
    "(P) || exit 9",
    "x=$(P) && :",
    "echo a | while read -r a; do P; done | cat",
    "trap 'exit 0' EXIT; P",
  ])("%j fails with the exit code of a member of the pipeline P", (line) => {
    expect(run(line.replace("P", "(exit {}) | cat")).status).toBe(3);
  });

  test.each([
    "false; echo on",
    'x="$(false; echo a)b"; echo on',
    "g() { local x=$(false); }; g; echo on",
    '(: "$(false)"; echo on)',
    "cat <(false); echo on",
    "{ false; } & wait; echo on",
    "trap : ERR USR1; : $(false); echo on",
    "{ seq 1000000; false; } | head -1 > /dev/null; echo on",
    "echo $U on",
    "trap ':; exit' EXIT INT; echo $U on",
    ': "$(echo $U)"; echo on',
    'if true | grep -q "$U"; then :; else echo on; fi',
    "x=$(echo ${U}) || echo on",
  ])("%j fails before its next command", (line) => {
    const { status, stdout } = run(line);
    expect([status === 0, stdout]).toEqual([false, ""]);
  });

  test("a failure names the command, keeps its exit code, and runs the line's entire EXIT trap", () => {
    expect(run("trap 'false; echo cleaned' EXIT; sh -c 'exit 7'; echo on")).toMatchObject({
      status: 7,
      stdout: "cleaned\n",
      stderr: expect.stringMatching(/^skein: `sh -c 'exit 7'` failed with .* 7\..*\|\| true\n$/),
    });
  });

  test("the trace of set -x has no checks", () => {
    expect(run("set -x; g() { :; }; (g)").stderr).toBe("+ g\n+ :\n+ exit\n");
  });

  test("an exported SHELLOPTS does not make scripts strict", () => {
    const { stdout } = run("bash -c 'false; echo on'", "", { SHELLOPTS: "braceexpand" });
    expect(stdout).toBe("on\n");
  });

  test("an old bash is refused before the line runs", () => {
    // The variable is read-only. The replacement keeps the length of the prelude.
    const script = bashCommand("echo on")[2]?.replaceAll("BASH_VERSINFO", "MOCK_VERSINFO");
    const old = spawnSync("bash", ["-c", `MOCK_VERSINFO=(3 2); ${script}`], { encoding: "utf8" });
    expect(old).toMatchObject({ status: 2, stdout: "", stderr: expect.stringContaining("4.4") });
  });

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
  "echo {input.reads}",
  "echo user@{2}",
  "echo {= s/a/b/ =}",
  'GPU="{%}" train {}',
  'echo "{} {2}"',
])("%j is refused, because a placeholder names nothing", async (line) => {
  await expect(fillCommand(line, ["a"])).rejects.toThrow("names no input or column");
});

test.each([
  "echo {1..{}}",
  "echo {} |",
  "cat <<E\n{}",
  "echo {} && # more",
  'set -euo pipefail; wc "$1" {}',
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

test("the wrapper has nothing that a worker would replace with the input", () => {
  expect(command("echo {}")[2]).not.toContain("{}");
});

test("the line can be recovered from its wrapper", () => {
  const line = `echo {} 'a{}' | cat && exit; a | cat "b{}c" &> log # c`;
  expect(lineOf(command(line))).toBe(line);
});
