// skein map --out, --send and skein data get JOB, with a worker that has its own empty data directory.

import { spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { run } from "../../../src/cli/fakes.fixture.ts";
import { exitCodes } from "../../../src/cli/process/exit-codes.ts";
import { folderWith } from "../../../src/files/folder.fixture.ts";
import { tempPathIn } from "../../../src/files/save.ts";
import { mayMount, smallDisk } from "../../faults/tools.ts";
import { cli, ProcessCluster, until } from "../process-cluster.ts";

let cluster: ProcessCluster;

beforeAll(async () => {
  cluster = await ProcessCluster.start({ workers: 1, machines: true, cpus: 2 });
});
afterAll(() => cluster[Symbol.asyncDispose]());

const envFor = (url = cluster.url) => ({ SKEIN_URL: url, SKEIN_TOKEN: cluster.token });

async function skein(line: string, code = 0, url?: string) {
  const ran = await run(line, { env: envFor(url) });
  expect(ran.code, `${line}\n${ran.stderr}`).toBe(code);
  return ran;
}

/** Starts a real process, which has a current folder and takes signals. */
function start(cwd: string, line: string, url?: string) {
  const child = spawn("sh", ["-c", `exec "$0" "$1" ${line}`, process.execPath, cli], {
    cwd,
    env: { ...process.env, ...envFor(url) },
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  const text = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const)
    child[name].setEncoding("utf8").on("data", (more: string) => (text[name] += more));
  return { child, ended: once(child, "close").then(() => ({ code: child.exitCode, ...text })) };
}

/** A way to the master on which a connection stalls after a megabyte, until `open` is called. */
async function stalling() {
  const held: (() => void)[] = [];
  let bytesMax = 1e6;
  const server = createServer((near) => {
    const far = connect(Number(new URL(cluster.url).port), "127.0.0.1");
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on("error", () => {}).on("close", () => to.destroy());
      from.on("data", (chunk) => {
        to.write(chunk);
        if (from.bytesRead < bytesMax) return;
        from.pause();
        held.push(() => from.resume());
      });
    }
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  const open = () => {
    bytesMax = Infinity;
    for (const resume of held) resume();
  };
  // The server listens on a port.
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, open };
}

function textsIn(folder: string): Record<string, string> {
  const names = fs.readdirSync(folder, { recursive: true, encoding: "utf8" });
  const files = names.filter((name) => fs.statSync(join(folder, name)).isFile());
  return Object.fromEntries(
    files.map((name) => [name, fs.readFileSync(join(folder, name), "utf8")]),
  );
}

const resumeIn = (stderr: string) => /skein (data get .*? -f)/.exec(stderr)?.[1] ?? stderr;
const newestJob = async (): Promise<string> =>
  JSON.parse((await skein("job list --json")).stdout).items[0]?.id;
const smallAndLarge = "--input 9..3000000..2999991 --bash 'head -c {} /dev/zero > {out}/{#}'";

test("files with odd names reach their tasks by relative paths, and come home", async () => {
  const names = ["-n.x", "a b'\"$.x", "d/Zoë.x", "new\nline.x", "{out}{#}\\.x"];
  const at = await folderWith(Object.fromEntries(names.map((name) => [name, name])));
  const script = 'out=1 file=2; cp "$1" "$2"; echo "${out}${file} $1"';
  const line = `map --input '*.x' --input d/Zoë.x --out got -- sh -ec '${script}' sh {} {out}/{/}`;
  const { code, stdout, stderr } = await start(at(), line).ended;
  expect([code, stderr]).toEqual([0, ""]);
  expect(stdout).toMatch(/^12 \.\/-n\.x\n.*12 d\/Zoë\.x\n$/s);
  expect(textsIn(at("got"))).toEqual(
    Object.fromEntries(names.map((name) => [basename(name), name])),
  );
  const failed = await start(at(), "map --input 'd/*' --send -- false {} got").ended;
  expect(failed.stderr).toContain("without your got.");
});

test("a file elsewhere is named from the fixed part of its pattern, and stays a path unless it is sent", async () => {
  const at = await folderWith({ "a/x": "1" });
  const said = async (line: string) => (await skein(`map --input ${line}`)).stdout;
  expect(await said(`${at("*/x")} --input 7..7 --send -- echo`)).toBe("a/x\n7\n");
  expect(await said(`${at("*/")} --send -- find {} -type f`)).toBe("a/./x\n");
  expect(await said(`${at("*/x")} --send --dir ${at()} -- ls {//}`)).toBe("x\n");
  expect(await said(`${at("*/x")} --literal {out} -- echo {out}`)).toBe(`{out} ${at("a/x")}\n`);
  expect(await said(`${at("*/x")} --cwd ${at()} --out ${at("o")} -- echo`)).toBe(`${at("a/x")}\n`);
});

test("a column named out goes before the output folder", async () => {
  const at = await folderWith({ with: "n,out\n1,x\n", without: "n,m\n1,x\n" });
  const map = (rows: string) => skein(`map --rows ${at(rows)} --out ${at()} -- echo {n} {out}`);
  expect((await map("with")).stdout).toBe("1 x\n");
  expect(await map("without")).toMatchObject({
    stdout: "1 ../out\n",
    stderr: expect.stringMatching(/^Nothing was saved/),
  });
});

test("a function gets a stored file, and the files in its result are saved", async () => {
  const at = await folderWith({ "in/a": "one", "in/b": "two" });
  const tasks = fileURLToPath(new URL("file-tasks.ts", import.meta.url));
  const { ended } = start(at(), `map '${tasks}#shout' --input 'in/*' --out got`);
  expect(await ended).toMatchObject({ code: 0, stderr: "" });
  expect(textsIn(at("got"))).toEqual({ "in/a": "ONE", "in/b": "TWO" });
});

test("the first file comes home while the last is still being sent", async () => {
  const at = await folderWith({ "in/a": "1", "in/b": "2".repeat(3e6) });
  const { url, open } = await stalling();
  const ended = skein(`map --input ${at("in/*")} --out ${at("got")} -- cp {} {out}`, 0, url);
  await until(() => fs.existsSync(at("got/a")));
  open();
  await ended;
  expect(fs.statSync(at("got/b")).size).toBe(3e6);
});

test("of two different files with one name, the later one goes aside, in each download", async () => {
  const at = await folderWith();
  const script = `until [ {} = 2 -o -e ${at("got/log")} ]; do sleep 0.02; done
    cd {out}; printf {} > log; printf {} > own{}; printf x > same; ln -s log last`;
  const { stderr } = await skein(`map --input 1..2 --out ${at("got")} --bash '${script}'`, 1);
  const all = {
    log: "2",
    last: "2",
    "task-0/log": "1",
    "task-0/last": "1",
    own1: "1",
    own2: "2",
    same: "x",
  };
  expect(textsIn(at("got"))).toEqual(all);
  await skein(`data get ${await newestJob()} ${at("again")}`, 1);
  expect(textsIn(at("again"))).toEqual(all);
  await skein(resumeIn(stderr));
  expect(textsIn(at("got/1"))).toEqual({ log: "1", last: "1", own1: "1", same: "x" });
});

test("a failed task leaves nothing, and its retry fills its own folder", async () => {
  const at = await folderWith({ 1: "" });
  const out = at("got/{#}");
  await skein(`map --input 1..2 --out ${out} --bash 'printf {} > {out}/n; test -e ${at()}/{}'`, 1);
  const job = await newestJob();
  expect((await skein(`data get ${job} ${out}`, 1)).stderr).toContain("did not succeed");
  expect(fs.readdirSync(at("got"))).toEqual(["1"]);
  fs.writeFileSync(at("2"), "");
  await skein(`job retry ${job}`);
  await skein(`data get ${await newestJob()} ${out} -f`);
  expect(textsIn(at("got"))).toEqual({ "1/n": "1", "2/n": "2" });
});

test("--detach prints the command that waits, and that fetches only what differs", async () => {
  const at = await folderWith();
  const script = `until [ -e ${at("go")} ]; do sleep 0.02; done; printf {} > {out}/{}`;
  const map = await skein(`map -d --input 1..2 --out '${at("my files")}' --bash '${script}'`);
  const get = resumeIn(map.stderr);
  expect((await skein(get.replace(/ -f$/, ""))).stderr).toContain("has not finished");
  const following = skein(`${get} --json`);
  fs.writeFileSync(at("go"), "");
  expect(JSON.parse((await following).stdout).files).toHaveLength(2);
  const { ino } = fs.statSync(at("my files/1"));
  fs.writeFileSync(at("my files/2"), "x");
  expect((await skein(get)).stderr).toContain("1 file was already present");
  expect(textsIn(at("my files"))).toEqual({ 1: "1", 2: "2" });
  expect(fs.statSync(at("my files/1")).ino).toBe(ino);
});

test.each(["SIGKILL", "SIGINT"] as const)(
  "%s in a download leaves no partial file, and skein data get finishes",
  async (signal) => {
    const at = await folderWith();
    const { child, ended } = start(
      at(),
      `map --out ${at()} ${smallAndLarge}`,
      (await stalling()).url,
    );
    const isLarge = (name: string) =>
      (fs.statSync(at(name), { throwIfNoEntry: false })?.size ?? 0) > 1e5;
    await until(() => fs.existsSync(at("1")) && fs.readdirSync(at()).some(isLarge));
    const job = await newestJob();
    await skein(`job get ${job} --wait`);
    child.kill(signal);
    const { code, stderr } = await ended;
    const isKilled = signal === "SIGKILL";
    expect([code, ...fs.readdirSync(at())]).toEqual(
      isKilled ? [null, expect.stringMatching(/^\..*draft$/), "1"] : [130, "1"],
    );
    const living = tempPathIn(at());
    fs.writeFileSync(living, "");
    await skein(isKilled ? `data get ${job} ${at()}` : resumeIn(stderr));
    expect(fs.readdirSync(at())).toEqual([basename(living), "1", "2"]);
    expect(fs.statSync(at("2")).size).toBe(3e6);
  },
);

test.skipIf(!mayMount)(
  "a full disk leaves no partial file, and the job goes on (needs the right to mount)",
  async () => {
    await using disk = smallDisk(4);
    if (!disk) throw new Error("the disk could not be mounted");
    const filler = join(disk.path, "filler");
    fs.writeFileSync(filler, Buffer.alloc(3e6));
    const script = `while [ {} = 9 -a -e ${filler} ]; do sleep 0.02; done; head -c {} /dev/zero > {out}/{#}`;
    const line = `map --out ${disk.path} --input 3000000..3000000 --input 9..9 --bash '${script}'`;
    const { stderr } = await skein(line, exitCodes.limit);
    expect(stderr).toContain(`${disk.path}/1: no space left`);
    expect(fs.readdirSync(disk.path)).toEqual(["filler"]);
    fs.rmSync(filler);
    await skein(resumeIn(stderr));
    expect(Object.values(textsIn(disk.path)).map(({ length }) => length)).toEqual([3e6, 9]);
  },
);

test("no link leads a file out of the folder, and the other tasks are saved", async () => {
  const at = await folderWith({ "got/old": "", "else/old": "" });
  fs.symlinkSync(at("else"), at("got/1"));
  const script = "cd {out}; mkdir {}; printf {} > {}/f; ln -s ../else away";
  const { stderr } = await skein(`map --input 1..2 --out ${at("got")} --bash '${script}'`, 1);
  expect(stderr).toContain("which is a link");
  expect(fs.readdirSync(at("else"))).toEqual(["old"]);
  expect(fs.readdirSync(at("got"))).toEqual(["1", "2", "old"]);
});

test("bad input is refused before a job exists", async () => {
  const at = await folderWith({ a: "1", "other/a": "2" });
  const before = await newestJob();
  const map = `map --input ${at("a")}`;
  for (const [line, words] of [
    [`${map} --send --cwd ${at()} -- cat`, "passes inputs as paths"],
    [`${map} --input ${at("none")} --out ${at()} -- cat`, "there is no file"],
    [`${map} --out ${at("a")} -- cat`, "is not a directory"],
    [`${map} --send --in ${at("other/a")} -- cat`, "--in have the same path"],
    [`${map} --send --dir ${at("other")} -- cat`, "--dir have the same path"],
    ["map --input 1..2 --send -- cat", "does not refer to any files"],
    ["data get genome.fa -f", "entire job"],
  ] as const)
    expect((await skein(line, 2)).stderr).toContain(words);
  expect(await newestJob()).toBe(before);
});

test("an excluded file is sent only if --input spells its name", async () => {
  const at = await folderWith({ "a/x": "1" });
  const matched = await start(at(), "map --input '*/x' --exclude a --send -- cat").ended;
  expect([matched.code, matched.stdout]).toEqual([2, ""]);
  expect(matched.stderr).toContain('--input matches "a/x"');
  const named = await start(at(), "map --input 'a/*' --dir . --exclude a --send -- cat").ended;
  expect([named.code, named.stdout, named.stderr]).toEqual([0, "1", ""]);
});
