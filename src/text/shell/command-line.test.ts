import { execFileSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { commandLine, programName, shortCommandLine } from "./command-line.ts";

describe("a command line", () => {
  test("is plain where it can be", () => {
    expect(commandLine(["ffmpeg", "-i", "in.mov", "--x=1", "out.mp4"])).toBe(
      "ffmpeg -i in.mov --x=1 out.mp4",
    );
  });

  test("pasted into a shell gives the same arguments", () => {
    const argv = [
      "",
      "a b",
      "it's",
      '"$HOME"',
      "~",
      "=x",
      "{a,b}",
      "line\nnext\t'quoted' \\n 1",
      "\u001b[31mred\u001b[0m7",
      "ü€😀",
      "*",
      "-n",
      "#no",
      "!!",
      "a;b&c|d>e",
    ];
    const script = `printf '%s\\0' ${commandLine(["x", ...argv]).slice(2)}`;
    const said = execFileSync("bash", ["-c", script], { env: { LC_ALL: "C.UTF-8" } });
    expect(said.toString().split("\0").slice(0, -1)).toEqual(argv);
  });

  test("cannot steer a terminal, nor turn the direction of writing", () => {
    const line = commandLine(["echo", "\u001b]0;title\u0007", "\u202Egnp.exe", "\u009b31m"]);
    expect(line).toBe("echo $'\\033]0;title\\007' $'\\u202egnp.exe' $'\\u009b31m'");
  });

  test("keeps a program with an equals sign apart from a variable", () => {
    expect(commandLine(["A=b", "c=d"])).toBe("'A=b' c=d");
  });

  test("is cut for lists, and says so", () => {
    const line = shortCommandLine(["sh", "-c", "x".repeat(100_000)]);
    expect(line).toMatch(/^sh -c x+…$/);
    expect(line.length).toBe(301);
    expect(shortCommandLine(["sh", "-c", "a b"])).toBe("sh -c 'a b'");
  });
});

describe("the title of a job", () => {
  test("comes from the program's name, made fit for a name", () => {
    expect(programName("/usr/bin/my tool+")).toBe("my_tool_");
    expect(programName("[")).toBe("_");
    expect(programName("./")).toBe("command");
  });
});
