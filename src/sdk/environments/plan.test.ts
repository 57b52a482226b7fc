import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import { afterAll, expect, test } from "vitest";
import type { EnvironmentOptions } from "../../options/policy.ts";
import { checkNoPassword } from "./layer-plan.ts";
import { planLayers } from "./plan.ts";

const root = mkdtempSync(join(tmpdir(), "skein-plan-"));
afterAll(() => rmSync(root, { recursive: true }));

function file(name: string, content: string | Buffer = ""): string {
  const path = join(root, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  return path;
}

function filesOf(options: EnvironmentOptions): Record<string, unknown> {
  const files = planLayers(options).flatMap((layer) => layer.files);
  return Object.fromEntries(files.map((one) => [one.name, "source" in one && one.source]));
}

test("the user's command comes last, and the order of conda packages does not matter", () => {
  const options = { prepare: "make", python: file("empty.txt"), conda: ["b", "a >=1,<2"] };
  const layers = planLayers(options, [{ name: "npm", files: [] }]);
  expect(layers.map(({ name }) => name)).toEqual(["conda", "python", "npm", "prepare"]);
  expect(planLayers({ conda: ["a >=1,<2", "b", "b"] })).toEqual(layers.slice(0, 1));
});

test.each(["./sent.sh", "sh ./sent.sh", "sh -c true", "bash on-path.sh", "make && ./made"])(
  "the command `%s` is not taken for a script that was not sent",
  (prepare) => expect(planLayers({ prepare, prepareIn: file("sent.sh") })).toHaveLength(1),
);

const text = "# café\nnumpy==2.2.6\nscipy\n";
test.each([
  ["a byte order mark", `\ufeff${text}`],
  ["CRLF", text.replaceAll("\n", "\r\n")],
  ["no last line end", text.trim()],
  ["UTF-16", Buffer.from(`\ufeff${text}`, "utf16le")],
])("a file with %s gives the same layers", (_, saved) => {
  const layers = (path: string) => planLayers({ conda: path, python: path });
  expect(layers(file("saved.txt", saved))).toEqual(layers(file("plain.txt", text)));
});

test.each([
  ["UTF-16 without a mark", Buffer.from(text, "utf16le").swap16()],
  ["Windows-1252", Buffer.from(text, "latin1")],
])("a file in %s is refused", (_, saved) => {
  expect(() => planLayers({ python: file("saved.txt", saved) })).toThrow("is not UTF-8");
});

test("requirements take along what they name, once, and keep no path of this machine", () => {
  const wheel = file("my wheels/a-1-py3-none-any.whl");
  const project = dirname(file("lib/pyproject.toml"));
  file("more/base.txt", `-r ../main.txt\n--find-links "../my wheels"\n-e ${project}[fast]`);
  const remote = "b @ https://example.com/b.whl\n--index-url https://example.com/simple\n";
  const python = file(
    "main.txt",
    `--requirement=more/base.txt # ours\n${relative(".", wheel)} \\\n--hash=sha256:00\na @ file://${encodeURI(wheel)} ; os_name == "posix"\n${remote}`,
  );
  expect(filesOf({ python })).toEqual({
    "sent/requirements-0.txt": `--requirement=requirements-1.txt\n./4/a-1-py3-none-any.whl --hash=sha256:00\na @ ./4/a-1-py3-none-any.whl ; os_name == "posix"\n${remote}`,
    "sent/requirements-1.txt":
      "-r requirements-0.txt\n--find-links ./2/my_wheels\n-e ./3/lib[fast]\n",
    "sent/2/my_wheels": { path: dirname(wheel) },
    "sent/3/lib": { path: project },
    "sent/4/a-1-py3-none-any.whl": { path: wheel },
  });
});

test("packages without an exact version count as unpinned", () => {
  const loose = (options: EnvironmentOptions) => planLayers(options)[0]?.unpinned;
  expect(loose({ conda: ["a", "b=3.12", "c=3.12.1", "d==2", "e>=1.2.3", "f=1=h0_0"] })).toEqual([
    "a",
    "b=3.12",
    "e>=1.2.3",
  ]);
  const yaml =
    "dependencies:\n  - a # why\n\n  - b==1\n  - pip:\n    - c\nchannels:\n  - conda-forge";
  expect(loose({ conda: file("environment.yaml", yaml) })).toEqual(["a", "c"]);
  const python = file("loose.txt", 'a==1\nb==1.*\nc; os_name == "nt"\nd[x]==2\n--pre');
  expect(loose({ python })).toEqual(["b==1.*", "c"]);
});

test("a conda file may name pip's packages by address, and a channel's address pins nothing", () => {
  const pip = "dependencies:\n- pip:\n  - -e git+https://example.com/a";
  expect(planLayers({ conda: file("remote.yml", pip) })).toHaveLength(1);
  const conda = ["https://example.com/main::a", "https://example.com/b-1-0.conda"];
  expect(planLayers({ conda })[0]?.unpinned).toEqual([conda[0]]);
});

file("absolute/pyproject.toml");
const secret = "https://me:hunter2@example.com/simple";
file("secret.txt", Buffer.from(`\ufeffa\n-i ${secret}`, "utf16le"));
test.each<[string, unknown]>([
  ["begins with a dash", { conda: " --override-channels" }],
  ["more than one conda package", { conda: "python=3.12 numpy" }],
  ["either one file or a list of packages", { conda: ["a", "b.yml"] }],
  ["gone.yml, which does not exist", { conda: "gone.yml" }],
  ["other local files", { conda: file("pip.yml", "dependencies:\n- pip:\n  - -r more.txt") }],
  ["other local files", { conda: file("long.yml", "dependencies:\n- pip:\n  - --requirement=a") }],
  ["mixes encodings", { python: file("appended.txt", "numpy\ns\0i\0x\0\r\0\n\0") }],
  ["mixes encodings", { python: file("prepended.txt", "s\0i\0x\0\n\0numpy\n") }],
  ["not a version", { python: "3.12" }],
  ["neither a requirements file", { python: "poetry.lock" }],
  ["not a text file", { python: root }],
  ["references gone.whl", { python: file("wheel.txt", "gone.whl") }],
  ["pyproject.toml, which does not exist", { python: file("alone/uv.lock") }],
  [
    "an absolute path on this machine",
    { python: file("absolute/uv.lock", 'source = { path = "/a.whl" }') },
  ],
  [
    "secret.txt contains a URL with a password on line 2.",
    { python: file("outer.txt", "-r secret.txt") },
  ],
  ["conda contains a URL with a password.", { conda: `${secret}::a` }],
  ["prepare contains a URL with a password.", { prepare: `curl ${secret}` }],
  ["must be a non-empty string", { prepare: "" }],
  ["but no prepare command", { prepareIn: root }],
  ["would not have your scripts", { prepare: "./scripts/prepare.mjs --fast" }],
  ["would not have your test", { prepare: "bash test/setup.sh", prepareIn: file("test/setup.sh") }],
  ["are named x", { prepare: "make", prepareIn: [file("a/x"), file("b/x")] }],
  [
    "has 257 files",
    { prepare: "make", prepareIn: Array.from({ length: 257 }, (_, i) => file(`many/${i}`)) },
  ],
  ["environment.timeout", { conda: "a", timeout: "soon" }],
  ["Unknown option environment.DEBUG", { DEBUG: "1" }],
  ["must be an object", "ffmpeg"],
])("a bad environment is refused: %s", (words, options) => {
  const plan = () => planLayers(options as EnvironmentOptions);
  expect(plan).toThrow(words);
  expect(plan).not.toThrow("hunter2");
});

test("tokens count as passwords, and variables, users and ports do not", () => {
  const token = "0123456789".repeat(3);
  for (const address of [
    `https://${token}@host/a`,
    `https://host/t/${token}/a`,
    "http://a@b:c@host",
  ])
    expect(() => checkNoPassword(address, "It")).toThrow("password");
  for (const address of [
    "https://${USER}:${TOKEN}@host",
    "git+ssh://git@host:me/a@v1",
    "http://host:80/@scope/a",
  ])
    expect(() => checkNoPassword(address, "It")).not.toThrow();
});
