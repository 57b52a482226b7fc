// How programs and the command line give jobs an environment. No test here needs an installer.

import { execFile } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { defineCommand, type Skein } from "skein";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { createProducer } from "skein/producer";
import { folderWith } from "../../../src/files/folder.fixture.ts";
import { condaLayer } from "../../../src/sdk/environments/conda.ts";
import { sendEnvironment } from "../../../src/sdk/environments/send.ts";
import { cli, ProcessCluster } from "../process-cluster.ts";
import { family, greet } from "./recipe-tasks.ts";

const cwd = mkdtempSync(join(tmpdir(), "skein-recipes-"));
let cluster: ProcessCluster;
let skein: Skein;

beforeAll(async () => {
  cluster = await ProcessCluster.start({
    workers: 1,
    cpus: 2,
    workerArgs: ["--label", "tool.conda=off"],
  });
  skein = await cluster.connect();
});

afterAll(async () => {
  await skein.close();
  await cluster[Symbol.asyncDispose]();
  rmSync(cwd, { recursive: true });
});

function typed(line: string) {
  const env = { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
  return promisify(execFile)("sh", ["-c", `"$0" "$1" ${line} < /dev/null`, process.execPath, cli], {
    cwd,
    env,
  });
}

test("children inherit an environment with files, unless they name another or none", async () => {
  expect(await skein.run(family, 1)).toEqual(["parent", "none", "own"]);
});

test("a submit overrides the definition field by field, and only a new revision builds anew", async () => {
  const task = { ...greet, policy: { environment: { prepare: "echo $$ > greeting" } } };
  const built = async (revision?: string) =>
    (await skein.run(task, null, { environment: { revision } })).stdout;
  const first = await built();
  expect(await built()).toBe(first);
  expect([first, "none\n"]).not.toContain(await built("2"));
});

test("a schedule's run finds what its own script has prepared", async () => {
  writeFileSync(
    join(cwd, "build"),
    `#!/bin/sh\nmkdir bin; echo 'echo hello' > bin/hi; chmod +x bin/hi`,
    { mode: 0o755 },
  );
  await typed("schedule set daily --every 1d --prepare ./build --prepare-in build -- sh -c hi");
  const job = (await typed("schedule run daily")).stdout.trim();
  expect(await skein.job(job).results()).toMatchObject([{ stdout: "hello\n" }]);
});

test("--prepare-timeout ends a build", async () => {
  await expect(
    typed("run --prepare 'sleep 600' --prepare-timeout 200ms -- true"),
  ).rejects.toMatchObject({
    stderr: expect.stringContaining("--prepare-timeout"),
  });
});

test.each(["map --input 1..9", "run"])(
  "skein %s prints a failed build's last lines once",
  async (verb) => {
    const build = `echo no package for ${verb} >&2; exit 1`;
    const { stderr } = await typed(`${verb} --prepare '${build}' -- true`).catch((error) => error);
    expect(stderr.match(/no package for/g), stderr).toHaveLength(1);
  },
);

test("a program's error has a failed build's last lines", async () => {
  const environment = { prepare: "echo no such package >&2; exit 1" };
  await expect(skein.run(greet, null, { environment })).rejects.toThrow("no such package");
});

test("with the cache, a program and the command line each warn once of an unpinned package", async () => {
  using warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const submit = (conda: string, cache: boolean) =>
    skein.submit(greet, null, { environment: { conda }, cache });
  await Promise.all([
    submit("a", false),
    submit("b==1", true),
    submit("c", true),
    submit("c", true),
  ]);
  expect(warn.mock.calls).toEqual([
    [expect.stringContaining("unpinned packages: c."), "SkeinWarning"],
  ]);
  const { stderr } = await typed("run --detach --cache --conda c -- true");
  expect(stderr.match(/cannot detect/g)).toHaveLength(1);
});

test("a folder goes without a cluster's tokens, and to a build also without virtual environments", async () => {
  const at = await folderWith({
    "app/main.py": "",
    "app/state/token": "",
    "app/state/journal.db": "",
    "app/env/pyvenv.cfg": "",
  });
  const { stdout } = await typed(
    `run --dir ${at("app")} --prepare true --prepare-in ${at("app")} -- sh -c 'echo *; ls $SKEIN_LAYERS/app'`,
  );
  expect(stdout).toBe("env main.py\nmain.py\n");
});

test("$PATH in a layer's variables stands for the path so far", async () => {
  const path = async (PATH: string) => {
    const build = `echo '{"PATH": "${PATH}"}' > variables.json`;
    const task = defineCommand({ name: "path", argv: ["/bin/sh", "-c", "echo $PATH"] });
    return (await skein.run(task, null, { environment: { prepare: build } })).stdout.trim();
  };
  const own = process.env["PATH"];
  expect((await path("/a:$PATH:/z")).replace(/^[^:]*\/bin:/, "BIN:")).toBe(`BIN:/a:${own}:/z`);
  expect(await path(`/a:'"$SKEIN_LAYER"'/bin`)).toMatch(/^\/a:[^:]*\/bin$/);
});

test("a job waits for a worker with its installer, and a .venv gets a hint", async () => {
  mkdirSync(join(cwd, ".venv"));
  const { stdout, stderr } = await typed("run --detach --conda ffmpeg --dir . -- true");
  expect(stderr).toContain("--exclude .venv --python");
  const why = (await typed(`why ${stdout.trim()}`)).stdout;
  expect(why).toContain("No worker has micromamba or conda.");
  expect(why).toMatch(/w1 with micromamba or conda on its PATH\.\s+skein worker --id w1\n/);
});

test("tasks get what conda's activation adds to PATH, around the worker's own", async () => {
  const at = await folderWith({
    "layer/.keep": "",
    micromamba: `#!/bin/sh\n[ "$1" = run ] || exit 0\nshift 3\nCONDA_PREFIX=/env PATH="/env/my tools:/env/bin:/base/condabin:$PATH:/env/last" "$@"`,
  });
  chmodSync(at("micromamba"), 0o755);
  const [program = "", ...args] = condaLayer(["a"]).prepare ?? [];
  const env = { PATH: `${at()}:/usr/bin:/bin`, SKEIN_LAYER: at("layer"), SKEIN_DOWNLOADS: at() };
  await promisify(execFile)(program, args, { cwd: at("layer"), env });
  expect(JSON.parse(readFileSync(at("layer/variables.json"), "utf8"))).toEqual({
    CONDA_PREFIX: "/env",
    PATH: "/env/my tools:/env/bin:$PATH:/env/last",
  });
});

test("a worker needs no uv if conda brings it", async () => {
  const python = join(cwd, "requirements.txt");
  writeFileSync(python, "units");
  const required = async (conda: string) =>
    (await sendEnvironment(skein.client, { conda, python }))?.required;
  expect(await required("uvicorn")).toEqual({ "tool.conda": "on", "tool.uv": "on" });
  expect(await required("uv=0.12")).toEqual({ "tool.conda": "on" });
});

test("a named task takes no environment, and a revision needs something to build", async () => {
  const options = { queue: "default", environment: { conda: "ffmpeg" } };
  await expect(createProducer({ skein }).enqueue("mail", null, options)).rejects.toThrow(
    "app's own installation",
  );
  await expect(skein.schedule("mail", { every: "1d" }, "mail", null, options)).rejects.toThrow(
    "app's own installation",
  );
  await expect(skein.run(greet, null, { environment: { revision: "2" } })).rejects.toThrow(
    "nothing to build",
  );
});

test("a conda that has not accepted its channels' terms installs from conda-forge, and says so", async () => {
  const at = await folderWith({
    "layer/.keep": "",
    conda: `#!/bin/sh
case "$*" in
  run*) shift 3; CONDA_PREFIX=/env "$@" ;;
  *"--override-channels -c conda-forge ffmpeg") echo installed ;;
  install*) echo "CondaToSNonInteractiveError: Terms of Service have not been accepted" >&2; exit 1 ;;
esac`,
  });
  chmodSync(at("conda"), 0o755);
  const [program = "", ...args] = condaLayer(["ffmpeg"]).prepare ?? [];
  const env = { PATH: `${at()}:/usr/bin:/bin`, SKEIN_LAYER: at("layer"), SKEIN_DOWNLOADS: at() };
  expect(await promisify(execFile)(program, args, { cwd: at("layer"), env })).toEqual({
    stdout: "installed\n",
    stderr: expect.stringContaining("uses only conda-forge"),
  });
});

test("a key finds its job although an earlier version sent another recipe, but not with other packages", async () => {
  const task = defineCommand({ name: "keyed", argv: ["true"] });
  const submit = (conda: string) =>
    skein.submit(task, null, { key: "recipe", environment: { conda } });
  const send = skein.client.submit.bind(skein.client);
  const earlier = vi.spyOn(skein.client, "submit").mockImplementation((body, options) => {
    if (!("head" in body)) return send(body, options);
    const head = JSON.parse(JSON.stringify(body.head).replace("set -e", "set -eu"));
    return send({ ...body, head }, options);
  });
  const { id } = await submit("a");
  expect(earlier).toHaveBeenCalled();
  earlier.mockRestore();
  expect((await submit("a")).id).toBe(id);
  await expect(submit("b")).rejects.toThrow("a different environment");
});
