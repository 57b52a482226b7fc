// How programs and the command line give jobs an environment. No test here needs an installer.

import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Skein } from "skein";
import { afterAll, beforeAll, expect, test } from "vitest";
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

test("a job waits for a worker with its installer, and a .venv gets a hint", async () => {
  mkdirSync(join(cwd, ".venv"));
  const { stdout, stderr } = await typed("run --detach --conda ffmpeg --dir . -- true");
  expect(stderr).toContain("--exclude .venv --python");
  const why = (await typed(`why ${stdout.trim()}`)).stdout;
  expect(why).toContain("No worker has micromamba or conda.");
  expect(why).toMatch(/w1 with micromamba or conda on its PATH\.\s+skein worker --id w1\n/);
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
  await expect(skein.enqueue("mail", null, options)).rejects.toThrow("app's own installation");
  await expect(skein.schedule("mail", { every: "1d" }, "mail", null, options)).rejects.toThrow(
    "app's own installation",
  );
  await expect(skein.run(greet, null, { environment: { revision: "2" } })).rejects.toThrow(
    "nothing to build",
  );
});
