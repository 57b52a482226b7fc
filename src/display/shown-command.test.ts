import { expect, test } from "vitest";
import { argumentsOf, commandLine } from "../text/shell/command-line.ts";
import { jobTitle, listedCommand, shownCommand } from "./shown-command.ts";

test("a shell line is shown with quoted values and escaped control characters", () => {
  expect(shownCommand(["sh", "-c", '_1=$1; set --; wc "$_1"', "sh", "a b"])).toBe("wc 'a b'");
  expect(shownCommand(["sh", "-c", "_1=$1; set --; a\nb", "sh", "x"])).toBe("sh -c $'a\\nb'");
});

test("a list shows a stored line of --shell, while its JSON keeps the wrapper", () => {
  const argv = (line: string) => ["sh", "-c", `_1=$1; set --; ${line}`, "sh", "{}"];
  const short = argv(`grep 'a b' "$_1"`);
  expect(listedCommand(short)).toBe(commandLine(short));
  expect(jobTitle({ task: "sh", command: listedCommand(short) })).toBe("grep 'a b' {}");
  expect(jobTitle({ task: "sh", command: listedCommand(argv("x".repeat(400))) })).toMatch(/^x+…$/);
});

test("a stored line of 0.11.0 is shown without its checks and insertions", () => {
  const inserted =
    '; { _skein=("$?" "${PIPESTATUS[@]}"); ((!_skein)) || (exit "$_skein") && :; } 2>/dev/null';
  const script = `_1=$1; set --; true; : skein-line\ncat "$_1" | wc${inserted}`;
  expect(shownCommand(["bash", "-c", script, "bash", "{}"])).toBe("cat {} | wc");
});

test("a formatted command line gives its arguments back", () => {
  const argv = ["a=b", "", "it's", "\\n $'", "'\\\n\u001b\u202e", "é😀"];
  expect(argumentsOf(commandLine(argv))).toEqual(argv);
});

test("the title of a job is its command, unless it was given a name", () => {
  expect(jobTitle({ task: "sh", command: "sh -c 'a b'" })).toBe("sh -c 'a b'");
  expect(jobTitle({ task: "nightly.sh", command: "/opt/nightly.sh" })).toBe("/opt/nightly.sh");
  expect(jobTitle({ task: "nightly", command: "sh -c 'a b'" })).toBe("nightly");
  expect(jobTitle({ task: "render" })).toBe("render");
});
