// The manual's examples of environments run on a worker that has only a shell's tools and the installers.

import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { condaDownloads, findConda } from "../../tools/find-conda.ts";
import { cli, ProcessCluster } from "../process-cluster.ts";

const micromamba = findConda("micromamba");
const uv = findConda("uv");
const whySkipped = micromamba.whySkipped || uv.whySkipped;
const sections = ["files-and-environments.md", "reference/environments.md"].flatMap((page) =>
  readFileSync(new URL(`../../../docs/${page}`, import.meta.url), "utf8").split(/\n##+ /),
);
const wheel = "wheels/units-1.0-py3-none-any.whl";

let root: string;
let cluster: ProcessCluster;

function blocks(heading: string, language = "sh"): string[] {
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? "";
  const found = [...section.matchAll(/```(\w+)\n(.*?)```/gs)].filter(
    ([, kind]) => kind === language,
  );
  expect(found).not.toEqual([]);
  return found.map(([, , text = ""]) => text);
}

function shell(script: string): Promise<{ ok: boolean; stdout: string; stderr: string }> {
  const PATH = `${root}/mine:${root}/by-hand/bin:${root}/tools:${process.env["PATH"]}`;
  const env = {
    ...process.env,
    PATH,
    SKEIN_URL: cluster.url,
    SKEIN_TOKEN: cluster.token,
    NO_COLOR: "1",
  };
  return new Promise((resolve) => {
    execFile(
      "bash",
      ["-ec", `exec < /dev/null\n${script}`],
      { cwd: join(root, "work"), env },
      (error, stdout, stderr) => resolve({ ok: !error, stdout, stderr }),
    );
  });
}

async function typed(script = "false") {
  const ran = await shell(script);
  expect(ran.ok, ran.stderr).toBe(true);
  return ran;
}

function write(name: string, text: string | Buffer = ""): void {
  mkdirSync(join(root, "work", name, ".."), { recursive: true });
  writeFileSync(join(root, "work", name), text);
}

async function videoFacts(file: string): Promise<string> {
  const entries = "-show_entries stream=width,height,nb_read_frames -of csv=p=0";
  return (await typed(`ffprobe -v error -count_frames ${entries} ${file}`)).stdout.trim();
}

describe.skipIf(whySkipped)(`a worker that lacks the programs${whySkipped}`, () => {
  beforeAll(async () => {
    root = mkdtempSync(join(tmpdir(), "skein-real-"));
    for (const name of ["home", "tools", "mine", "work"]) mkdirSync(join(root, name));
    symlinkSync(micromamba.path ?? "", join(root, "tools/micromamba"));
    symlinkSync(uv.path ?? "", join(root, "tools/uv"));
    writeFileSync(join(root, "mine/skein"), `#!/bin/sh\nexec "${process.execPath}" "${cli}" "$@"`, {
      mode: 0o755,
    });
    const env = {
      HOME: join(root, "home"),
      PATH: join(root, "tools"),
      CONDA_PKGS_DIRS: condaDownloads,
    };
    const workerArgs = ["--prepare-env", "CONDA_PKGS_DIRS"];
    cluster = await ProcessCluster.start({
      workers: 0,
      cpus: 2,
      machines: true,
      workerArgs,
      env: () => env,
    });
    await typed(
      "ln -s $(type -P sh bash awk grep sed mkdir mkfifo cat rm basename dirname uname) ../tools",
    );
    cluster.startWorker("w1");
    await typed(
      `HOME="$PWD" CONDA_PKGS_DIRS="${condaDownloads}" micromamba create -y -p "${root}/by-hand" --override-channels -c conda-forge ffmpeg python=3.12 povray >&2`,
    );
    write("units.py", "metre = 100\n");
    write("units-1.0.dist-info/METADATA", "Metadata-Version: 2.1\nName: units\nVersion: 1.0\n");
    write(
      "units-1.0.dist-info/WHEEL",
      "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
    );
    write("units-1.0.dist-info/RECORD", "units.py,,\n");
    await typed(`mkdir wheels; python -m zipfile -c ${wheel} units*; rm -r units*`);
    // PowerShell saves `pip freeze > requirements.txt` like this.
    write("requirements.txt", Buffer.from("\ufeff--no-index\r\n-r more/base.txt\r\n", "utf16le"));
    write("more/base.txt", `./${wheel}  # ours\n`);
    await typed(
      "skein run -- sh -c '! command -v ffmpeg && ! command -v povray && ! command -v python3'",
    );
  });

  afterAll(async () => {
    await cluster[Symbol.asyncDispose]();
    rmSync(root, { recursive: true, force: true });
  });

  test("converts a video in segments without losing a frame, and then only the changed segment", async () => {
    await typed("ffmpeg -f lavfi -i testsrc=duration=40:rate=2:size=160x90 -g 10 film.mp4");
    const [commands = ""] = blocks("Convert a video");
    expect((await typed(commands)).stderr).toContain(
      "version changes in unpinned packages: ffmpeg",
    );
    expect(await videoFacts("small.mp4")).toBe("640,360,80");
    await typed("ffmpeg -y -f lavfi -i testsrc=duration=5:rate=2:size=160x90 segs/0002.mp4");
    const again = await typed(commands.slice(commands.indexOf("skein map")));
    expect(again.stderr).toContain("3 reused, 1 computed");
    expect(await videoFacts("small.mp4")).toBe("640,360,70");
  });

  test("renders the frames that POV-Ray renders by hand", async () => {
    write("scene.pov", blocks("Example: render an animation", "c")[0]);
    await typed(blocks("Example: render an animation")[0]);
    await typed("mkdir own; povray scene.pov -D +W320 +H240 +KFF6 +Oown/frame.png");
    // A PNG of POV-Ray has the time in it, so this compares the pixels.
    const pixels = async (folder: string) =>
      (await typed(`ffmpeg -i ${folder}/frame%d.png -f framemd5 -`)).stdout.match(/\w{32}$/gm);
    const own = await pixels("own");
    expect(new Set(own).size).toBe(6);
    expect(await pixels("frames")).toEqual(own);
    expect(await videoFacts("ball.mp4")).toBe("320,240,6");
  });

  test("runs a script with numpy from conda and a local wheel", async () => {
    write(
      "fit.py",
      "import numpy, units\nprint(round(numpy.polyfit([0, 1, 2], [1, 4, 7], 1)[0] * units.metre))",
    );
    expect((await typed(blocks("Python")[2])).stdout).toBe("300\n");
  });

  test("installs from a conda file, and gives tasks the variables of activation alone", async () => {
    write(
      "environment.yml",
      "\ufeffname: mine\r\nchannels:\r\n  - conda-forge\r\ndependencies:\r\n  - libxml2\r\n",
    );
    const { stdout } = await typed("skein run --conda environment.yml -- sh -c 'export -p'");
    expect(stdout).toMatch(/XML_CATALOG_FILES=.*environments/);
    expect(stdout).not.toMatch(/CONDA_PKGS_DIRS|XDG_CACHE_HOME/);
  });

  test("downloads no Python, and uses the worker's for requirements and for a uv.lock that agrees", async () => {
    write("fit.py", "import units\nprint(units.metre)");
    const without = await shell("skein run --python requirements.txt --revision early -- python");
    expect(without).toMatchObject({
      ok: false,
      stderr: expect.stringContaining("No interpreter found"),
    });
    symlinkSync(join(root, "by-hand/bin/python3"), join(root, "tools/python3"));
    expect((await typed(blocks("Python")[1])).stdout).toBe("100\n");
    const project = `[project]\nname = "fit"\nversion = "1"\nrequires-python = ">=3.9"\ndependencies = ["units"]\n`;
    write(
      "project/pyproject.toml",
      `[tool.uv.sources]\nunits = { path = "../${wheel}" }\n${project}`,
    );
    await typed("uv lock --offline --no-cache --directory project");
    const run = "skein run --python project/uv.lock --in fit.py -- python fit.py";
    expect((await typed(run)).stdout).toBe("100\n");
    write("project/pyproject.toml", project.replace('"units"', ""));
    expect(await shell(run)).toMatchObject({
      ok: false,
      stderr: expect.stringContaining("needs to be updated"),
    });
  });

  test("ends a map with the installer's words if a package does not exist", async () => {
    const { ok, stderr } = await shell(
      "skein map --conda skein-no-such-package --input 1..50 -- echo",
    );
    expect(ok).toBe(false);
    expect(stderr).toMatch(/skein-no-such-package.* does not exist/);
  });

  test("ends a map after few requests if the registry is down", async () => {
    let requests = 0;
    await using registry = createServer((_, response) => {
      requests++;
      response.writeHead(503, { connection: "close" }).end();
    }).listen(0, "127.0.0.1");
    await once(registry, "listening");
    write(
      "down.txt",
      `--index-url http://127.0.0.1:${(registry.address() as AddressInfo).port}/simple\nunits==1.0`,
    );
    const { ok, stderr } = await shell(
      "skein map --conda python=3.12 --conda numpy --python down.txt --input 1..50 -- echo",
    );
    expect(ok).toBe(false);
    expect(stderr).toContain("503 Service Unavailable");
    // One run of uv tries four times.
    expect(requests).toBeLessThanOrEqual(8);
  });
});
