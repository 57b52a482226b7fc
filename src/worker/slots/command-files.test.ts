// What a command sees of stored files.

import { afterAll, beforeEach, expect, test } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { sentFileKey } from "../../values/command-input.ts";
import { type CommandCode, endReasons } from "../../protocol/model.ts";
import { FakeStore, filesTrial } from "./files-trial.fixture.ts";

const store = new FakeStore();
const clock = new HandClock();
const command = { argv: ["true"], env: {}, stdin: "input" } as const;
const job = { timeouts: { queuedMs: 0, runMs: 60_000, silenceMs: 0 } };
const trial = filesTrial(store, { command, job, executor: { clock } });
const clip = store.file("clip.mov", "one");
beforeEach(() => void (store.needs.length = 0));
afterAll(() => trial[Symbol.asyncDispose]());

let jobs = 0;
function run(script: string, input: unknown, more: Partial<CommandCode> = {}) {
  const code = { kind: "command", ...command, argv: ["sh", "-ec", script], ...more } as const;
  trial.job = { ...trial.job, id: String(++jobs).padStart(16, "0"), code };
  return trial.one(input);
}

async function printed(...args: Parameters<typeof run>): Promise<string> {
  const { value } = await run(...args);
  return String(value.stdout ?? JSON.stringify(value)).replace(/\/[^"\s]*\/work\//g, "WORK/");
}

test("a file in the input is a path in {}, in $SKEIN_INPUT and on stdin", async () => {
  expect(await printed("echo {}; cat $SKEIN_INPUT - clip.mov", clip)).toBe(
    'WORK/clip.mov\n"WORK/clip.mov"\n"WORK/clip.mov"\none',
  );
  expect(await printed("cat {clip}", { clip }, { fill: "fields", cwd: "/" })).toBe("one");
});

test("other tags are plain JSON", async () => {
  const input = { $skein: "Map", of: [[{ $skein: "BigInt", of: "12" }, clip]] };
  expect(await printed("cat", input)).toBe('[["12","WORK/clip.mov"]]\n');
});

test("files with one name get numbers, even if they are equal", async () => {
  const names = ["clip.mov", "clip-2.mov", "a/b", "a/c", "a", "a/b/c", "."];
  const input = [clip, clip, ...names.map((name) => store.file(name, "two"))];
  expect((await printed("cat - clip.mov clip-3.mov", input)).replace(/WORK\/|"/g, "")).toBe(
    "[clip.mov,clip-2.mov,clip-3.mov,clip-2-2.mov,a/b,a/c,a-2,a/b-2/c,file]\nonetwo",
  );
});

test("a name of 255 bytes is shortened to make room for its number", async () => {
  const file = store.file(`x${"ü".repeat(125)}.txt`, "two");
  expect(await printed(`cat x${"ü".repeat(124)}-2.txt`, [file, file])).toBe("two");
});

test("a folder or a large file in the input is made once for all tasks", async () => {
  const set = store.folder("set", { path: "1", text: "cat " });
  const input = { set, big: store.file("big", Buffer.alloc(17e6)) };
  const script = "cat set/1 $(find {set} -type f); echo $(wc -c < big)";
  for (let i = 0; i < 2; i++) {
    expect(await printed(script, input, { fill: "fields" })).toBe("cat cat 17000000\n");
  }
  expect(store.needs.toSorted()).toEqual(["big", "set"]);
});

test.each([
  ["small", "two"],
  ["large", "x".repeat(70e6)],
])(
  "a %s folder that all tasks share is a real folder, with its links and the order of its times",
  async (_, text) => {
    const entries = [
      { path: "a", text: "one", age: 1 },
      { path: "sub/b", text, age: 3 },
      { path: "l", target: "a" },
    ];
    const files = [{ ...store.folder("refs", ...entries), shared: true }];
    const script =
      "find refs -type f | sort; readlink refs/l; test refs/a -nt refs/sub/b; rm refs/a";
    for (let i = 0; i < 2; i++)
      expect(await printed(script, null, { files })).toBe("refs/a\nrefs/sub/b\na\n");
    expect(store.needs).toEqual(["refs"]);
  },
);

test("the next task of a slot reuses a shared folder, unless a command has changed it", async () => {
  const files = [{ ...store.folder("kept", { path: "sub/a", text: "one" }), shared: true }];
  const survey = "stat -c '%i %z' kept/sub/a; ls kept/sub; cat kept/sub/a; {}";
  const seen = (change: string) => printed(survey, change, { files });
  const first = await seen("true");
  expect(await seen("touch $SKEIN_OUT/result")).toBe(first);
  expect(await seen("true")).toBe(first);
  for (const change of [
    "touch kept/sub/b",
    "cp -p kept/sub/a old; chmod u+w kept/sub/a; printf two > kept/sub/a; chmod u-w kept/sub/a; touch -r old kept/sub/a",
    "mv kept/sub/a $SKEIN_OUT",
    "mv kept other; mkdir kept",
  ]) {
    await seen(change);
    expect(await seen("true")).toMatch(/^[^\n]+\na\none$/);
  }
});

test("the folder that skein map sends to a task is a real folder too", async () => {
  const input = { [sentFileKey]: store.folder("sample", { path: "reads", text: "" }) };
  expect(await printed("find sample -type f", input)).toBe("sample/reads\n");
});

test("find, tar, grep and cp enter a folder in the input, and a change does not reach the next task", async () => {
  const input = store.folder("code", { path: "a.c", text: "define" });
  const script = `find code -type f; tar c code | tar t; grep -rl define .
    cp -r code copy; find copy -type f; chmod u+w code/a.c; echo > code/a.c`;
  for (let i = 0; i < 2; i++)
    expect(await printed(script, input)).toBe("code/a.c\ncode/\ncode/a.c\n./code/a.c\ncopy/a.c\n");
  expect(store.needs).toEqual(["code"]);
});

test("the repeats of a folder are real folders, which share files once their copies take too much space", async () => {
  const input = Array<unknown>(7).fill(store.folder("lot", { path: "a", text: "x".repeat(16e6) }));
  const script = "echo $(find . -type f | wc -l) $(find . -type f -links 2 | wc -l)";
  expect(await printed(script, input)).toBe("7 2\n");
});

test("a change to the mode of a large file does not reach the next task", async () => {
  const input = store.file("weights", Buffer.alloc(17e6, 1));
  for (let i = 0; i < 2; i++)
    expect(await printed("stat -c %a weights; chmod 700 weights", input)).not.toBe("700\n");
});

test("each attempt has its own copy of the job's files, with links and executable bits", async () => {
  const project = store.folder(
    ".",
    { path: "node_modules/.bin/tool", target: "../tool/cli" },
    { path: "node_modules/tool/cli", text: "#!/bin/sh\necho tool", mode: 0o755 },
    { path: "notes", text: "notes " },
  );
  const script = `#!/bin/sh -e
    node_modules/.bin/tool; for f in notes src/a clip.mov; do cat $f; echo more >> $f; done`;
  const go = { ...store.file("go", script), executable: true };
  const files = [go, clip, project, store.folder("src", { path: "a", text: "a " })];
  for (let i = 0; i < 2; i++) {
    expect(await printed("", null, { files, argv: ["./go"] })).toBe("tool\nnotes a one");
  }
});

test("outputs are File tags, also from a read-only folder", async () => {
  const { value } = await run("cd $SKEIN_OUT; mkdir a; mv {} a/b; chmod 555 a", clip);
  expect(JSON.stringify(value.outputs)).toBe(JSON.stringify({ "a/b": { ...clip, name: "a/b" } }));
});

test("an output whose name is not UTF-8 is renamed, and the result says so", async () => {
  const { value } = await run("cd $SKEIN_OUT; touch $(printf 'caf\\351')", null);
  expect(Object.keys(value.outputs)).toEqual(["caf%E9"]);
  expect(value.layout).toMatchObject([{ kind: "note", name: "caf%E9" }]);
});

test("the links of several results in an input lead to their own files", async () => {
  const layout = [{ kind: "link", name: "latest", target: "model" }];
  const input = ["one", "two", "one"].map((text) => ({
    exitCode: 0,
    outputs: { model: store.file("model", text) },
    layout,
  }));
  expect(await printed("cat latest latest-2 model-3; readlink latest-3", input)).toBe(
    "onetwoonemodel-3\n",
  );
});

test("the repeats of a file are linked once their copies take too much space", async () => {
  const input = Array<unknown>(7).fill(store.file("part", Buffer.alloc(16e6)));
  expect(await printed("echo $(ls | wc -l) $(find . -type f -links 1 | wc -l)", input)).toBe(
    "7 5\n",
  );
});

test.each([
  ["bad_input", '"../x" is not a valid file name', { ...clip, name: "../x" }],
  ["bad_input", "its name is too long", { ...clip, name: "n".repeat(300) }],
  ["bad_input", '"l" is a link to ".."', store.folder("d", { path: "l", target: ".." })],
  ["bad_input", "The archive is corrupt", { ...clip, encoding: "tar" }],
  ["no_input", "nobody has away", new FakeStore().file("away", "?")],
])("a command does not start, and ends with %s: %s", async (reason, message, file) => {
  const value = { message: expect.stringContaining(message) };
  expect(await run("echo started", [clip, file])).toMatchObject({ reason, value, logBytes: 0 });
  await trial.until(() => store.holders === 0);
});

test("the wait for files is not run time, and a cancel ends it", async () => {
  const task = trial.ends.length;
  const open = store.shut();
  const ending = run("echo started", clip);
  await trial.until(() => {
    clock.pass(trial.started.includes(task) ? 0 : 1);
    return store.needs.length > 0 && trial.started.includes(task);
  });
  clock.pass(120_000);
  trial.cancel(task, endReasons.cancelled.code, 1_000);
  expect(await ending).toMatchObject({ reason: "given_back", logBytes: 0 });
  open();
  expect(await printed("cat {}", clip)).toBe("one");
});

test("a process in another session finishes what it prints", async () => {
  const late = "while kill -0 $0 2> /dev/null; do sleep 0.01; done; sleep 0.05; echo late";
  const script = `setsid sh -c ': > up; ${late}' $$ & until [ -e up ]; do sleep 0.01; done`;
  expect(await printed(script, null)).toBe("late\n");
});

test.each([
  ["d.txt|d.txt d.meta|d.txt d.meta", "d.txt|d-2.txt d-2.meta|d-3.txt d-3.meta"],
  ["a.bam|a.bam.bai a.bam", "a.bam|a-2.bam.bai a-2.bam"],
  ["model|score|model score", "model|score-2|model-3 score-3"],
  ["p.log p.1.csv|p.log p.2.csv", "p.log p.1.csv|p-2.log p.2.csv"],
  ["a.bam|a.bam|a.bai|a.bai", "a.bam|a-2.bam|a.bai|a-2.bai"],
  ["d.txt d-2.meta|d.txt d.meta", "d.txt d-2.meta|d-3.txt d-3.meta"],
])("the results %s are placed as %s", async (given, placed) => {
  const results = (text: string) => text.split("|").map((one) => one.split(" "));
  const input = results(given).map((names) => names.map((name) => store.file(name, "x")));
  const paths = (await printed("cat", input)).replaceAll("WORK/", "");
  expect(JSON.parse(paths)).toEqual(results(placed));
});

test("a link gets the number of its result, which avoids the job's own files", async () => {
  const first = { exitCode: 0, outputs: { "clip.mov": clip } };
  const second = { ...first, layout: [{ kind: "link", name: "clip.ln", target: "clip.mov" }] };
  const target = await printed("readlink clip-3.ln", [first, second], { files: [clip] });
  expect(target).toBe("clip-3.mov\n");
});
