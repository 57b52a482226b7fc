// Tests the options and the death of a real worker that prepares environments.

import { execFile } from "node:child_process";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { cli, isAlive, ProcessCluster } from "../process-cluster.ts";

const workerArgs = ["--prepare-env", "REGISTRY_KEY"];
let cluster: ProcessCluster;
beforeAll(async () => {
  cluster = await ProcessCluster.start({
    workers: 1,
    cpus: 2,
    workerArgs,
    env: () => ({ REGISTRY_KEY: "open-sesame" }),
  });
});
afterAll(() => cluster[Symbol.asyncDispose]());

function skein(...args: string[]): Promise<{ stdout: string; stderr: string }> {
  const env = { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
  const running = promisify(execFile)(process.execPath, [cli, ...args], { env, cwd: cluster.dir });
  running.child.stdin?.end();
  return running;
}

test("a build gets its files and the masked secret but no pass, and slots get no secret", async () => {
  writeFileSync(join(cluster.dir, "list"), "a\n");
  const prepare = 'echo b >> list; echo "key $REGISTRY_KEY, pass ${SKEIN_TOKEN-none}"';
  const command =
    'cat "$SKEIN_LAYERS/list"; ! grep -s REGISTRY_KEY /proc/$PPID/environ && ! printenv REGISTRY_KEY';
  const { stdout, stderr } = await skein(
    "run",
    "--prepare",
    prepare,
    "--prepare-in",
    "list",
    "--",
    "sh",
    "-c",
    command,
  );
  expect(stdout).toBe("a\nb\n");
  expect(stderr).toContain("key ***, pass none");
});

test("a worker that is killed in a build leaves no process and no half layer", async () => {
  const pids = join(cluster.dir, "pids");
  const prepare = `test -e ${pids} && exec touch whole; touch half ready; setsid sleep 600 & echo $$ $! > ${pids}; wait`;
  const job = (
    await skein(
      "run",
      "--detach",
      "--prepare",
      prepare,
      "--",
      "sh",
      "-c",
      'test "$(ls "$SKEIN_LAYERS")" = whole',
    )
  ).stdout.trim();
  await expect.poll(() => existsSync(pids) && readFileSync(pids, "utf8")).toMatch(/\n/);
  await cluster.killWorker("w1");
  cluster.startWorker("w1");
  await skein("job", "get", job, "--wait");
  expect(readFileSync(pids, "utf8").split(" ").map(Number).filter(isAlive)).toEqual([]);
  expect(readdirSync(join(cluster.workerDir("w1"), "environments")).join()).not.toContain(
    "downloads",
  );
});

test("why says that a worker is in a build", async () => {
  const job = (
    await skein("run", "--detach", "--prepare", "sleep 600", "--", "true")
  ).stdout.trim();
  await expect
    .poll(async () => (await skein("why", job)).stdout)
    .toMatch(/preparing\s+its\s+environment/);
  await skein("job", "cancel", job);
});

test("a worker with --no-prepare runs only jobs without an environment", async () => {
  await cluster.killWorker("w1");
  cluster.startWorker("w1", ["--no-prepare"]);
  await skein("run", "--", "true");
  const job = (await skein("run", "--detach", "--prepare", "true", "--", "true")).stdout.trim();
  expect((await skein("why", job)).stdout).toContain("--no-prepare");
});
