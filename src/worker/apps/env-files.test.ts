import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseEnv } from "node:util";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { silentLog } from "../../lib/log.ts";
import { envFileReader, parseEnvFile, readEnvFiles } from "./env-files.ts";

const folder = mkdtempSync(join(tmpdir(), "skein-env-"));
afterAll(() => rmSync(folder, { recursive: true }));

function read(...contents: readonly (string | Buffer)[]) {
  const files = contents.map((content, i) => {
    const file = join(folder, `${i}.env`);
    writeFileSync(file, content);
    return file;
  });
  const warnings: string[] = [];
  const warn = (...said: unknown[]) => void warnings.push(JSON.stringify(said));
  return { variables: readEnvFiles(files, { ...silentLog, warn }), warnings };
}

const text = 'REGION=eu\nSENDER="Jörg # €"\nKEY="a\nb"\nSAFE_MODE=1\n';
const variables = { REGION: "eu", SENDER: "Jörg # €", KEY: "a\nb", SAFE_MODE: "1" };
const wide = Buffer.from(`\ufeff${text}`, "utf16le");

test.for([
  ["with a byte order mark", `\ufeff${text}`],
  ["with CRLF", text.replaceAll("\n", "\r\n")],
  ["with CR", text.replaceAll("\n", "\r")],
  ["in UTF-16", wide],
  ["without a last line end", text.trimEnd()],
  ["with an indented comment", text.replace("SAFE", "\t# don't set A=1\nSAFE")],
  ["with an indented variable that is commented out", text.replace("SAFE", "#\n  #A=1\nSAFE")],
  ["with a line of spaces", text.replace("SAFE", "  \nSAFE")],
  ["that was joined from two", text.replace("SAFE", "\ufeffSAFE")],
  ["with spaces around a name", text.replace("SAFE_MODE=", "  export  SAFE_MODE = ")],
] as const)("a file %s has all of its variables", ([, content]) => {
  expect(read(content)).toEqual({ variables, warnings: [] });
});

test("a file in Windows-1252 is refused", () => {
  expect(() => read(Buffer.from(text.replace("€", "\x80"), "latin1"))).toThrow("is not UTF-8");
});

test("a file to which PowerShell has appended is rejected", () => {
  expect(() => read(Buffer.concat([Buffer.from(text), wide]))).toThrow("mixes encodings");
});

test("each process gets the file's current values, or the last ones if the file is gone", () => {
  const file = join(folder, "rotated.env");
  writeFileSync(file, "PASSWORD=1");
  const next = envFileReader([file], silentLog);
  writeFileSync(file, "PASSWORD=2");
  expect(next()).toEqual({ env: { PASSWORD: "2" }, nodeFlags: [] });
  rmSync(file);
  expect(next().env).toEqual({ PASSWORD: "2" });
});

test("a variable of the dynamic loader reaches the app, but does not affect Node's own start", async () => {
  const file = join(folder, "loader.env");
  writeFileSync(file, "LD_PRELOAD=/missing library.so\nLD_SDK_KEY=secret");
  const { env, nodeFlags } = envFileReader([file], silentLog)();
  expect(env).toEqual({ LD_SDK_KEY: "secret" });
  vi.stubEnv("LD_PRELOAD", undefined);
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const flag of nodeFlags) await import(flag.replace("--import=", ""));
  expect(process.env["LD_PRELOAD"]).toBe("/missing library.so");
});

test("a later file overrides an earlier one, and an empty value takes nothing from the next line", () => {
  expect(read("A=1\nB=1", "B= \nC=2").variables).toEqual({ A: "1", B: "", C: "2" });
});

test.for([
  "A=b c # d",
  "A=b=c",
  "A=",
  "A=''",
  "A=' b ' # c",
  String.raw`A="b\nc\t"`,
  String.raw`A='b\nc'`,
  "A=`b'\"c`",
  'A={"b": "c"}',
  "A=$B",
  "export A=b",
  "a.b-c=d",
  "Db:Password=b",
  String.raw`A="C:\repo"`,
  "A= # b",
])("%s has the value that Node gives it", (line) => {
  expect(read(`${line}\n`).variables).toEqual({ ...parseEnv(`${line}\n`) });
});

test.for([
  ["B: secret", "not NAME=VALUE"],
  ["set B=secret", "not NAME=VALUE"],
  ["B=secret#7", 'ends at "#"'],
  ["B=#secret", 'ends at "#"'],
  ['B="secret', "never closed"],
  ['B="secret"s"', "after the closing quote"],
  ["B=“secret”", "typographic"],
  ["\u200bB=secret", "invisible"],
] as const)("%s is refused by its line, without its value", ([line, why]) => {
  const content = `A='1\n2'\n${line}\nC=3`;
  expect(() => read(content)).toThrow(new RegExp(`0.env, line 3: .*${why}`));
  expect(JSON.stringify(parseEnvFile(content).problems)).not.toContain("secret");
});

test("a line that is not used is no error", () => {
  expect(read("set -a\nA=pa#ss\nA=1\nB=pa#ss", "B=2").variables).toEqual({ A: "1", B: "2" });
  vi.stubEnv("OWN", "3");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(() => read("OWN=pa#ss")).not.toThrow();
});

test("an unquoted value with several lines is refused", () => {
  expect(() => read("KEY=-----BEGIN\nMIIE\n-----END")).toThrow("line 2");
});

test("an open quote that swallows another variable is refused, although its own is overridden", () => {
  expect(() => read('A="1\nB="2"', "A=3")).toThrow("line 1");
});
