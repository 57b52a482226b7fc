// Processes older than the previous release are refused with the step to take, and run nothing.

import { execFile, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { rm, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { installRelease, type Installed } from "./releases.ts";

const tooOld = (version: string) =>
  `runs Skein ${version}, which is too old for this master. Upgrade the worker to 0.11.0 or later.`;

const doubling = `
import { defineTask } from "skein";
export const double = defineTask({ name: "double", run: (n) => 2 * n });`;

const mapping = `
import { connect } from "skein";
import { double } from "./tasks.mjs";
const skein = await connect();
try {
  const job = await skein.map(double, [1, 2, 3]);
  console.log(JSON.stringify(await job.results()));
} catch (error) {
  console.log(error.message);
}
await skein.close();`;

const submitting = (perSlot: number) => `
import { connect } from "skein";
import { double } from "./tasks.mjs";
const skein = await connect();
console.log((await skein.submit(double, 21, { perSlot: ${perSlot} })).id);
await skein.close();`;

const hosting = `
import { defineTask } from "skein";
import { createWorker } from "skein/worker";
const mail = defineTask({ name: "mail", run: () => console.log("ran") });
await createWorker({ app: "shop" }).handle(mail).start();`;

test.each(["0.1.0", "0.10.0"] as const)(
  "a worker of %s exits with the step to take, and gets no work",
  async (release) => {
    using old = installRelease(release);
    let main = cli;
    await using cluster = await ProcessCluster.start({ workers: 0, cli: () => main });
    const waiting = await run(cluster, [cli, "run", "--detach", "--", "true"]);
    main = old.cli;
    const { code, stderr } = await endOf(cluster.startWorker("old"));
    expect(code).not.toBe(0);
    expect(stderr).toContain(`Worker old ${tooOld(release)}`);
    await using skein = await cluster.connect();
    expect((await skein.client.workers()).items).toEqual([]);
    expect(await skein.client.job(waiting.stdout.trim())).toMatchObject({ counts: { ready: 1 } });
  },
);

test("a hosted worker of 0.10.0 fails to start with the step to take", async () => {
  using old = installRelease("0.10.0");
  await using cluster = await ProcessCluster.start({ workers: 0 });
  const { code, stderr } = await runProgram(cluster, old, hosting);
  expect(code).not.toBe(0);
  expect(stderr).toContain(tooOld("0.10.0"));
  await using skein = await cluster.connect();
  expect((await skein.client.workers()).items).toEqual([]);
});

test.each(["0.1.0", "0.10.0"] as const)(
  "a worker exits with the step to take if its master runs %s",
  async (release) => {
    using old = installRelease(release);
    let main = old.cli;
    await using cluster = await ProcessCluster.start({ workers: 0, cli: () => main });
    main = cli;
    const { code, stderr } = await endOf(cluster.startWorker("new"));
    expect(code).not.toBe(0);
    expect(stderr).toContain("This worker needs masters of 0.11.0 or later.");
  },
);

test("a worker exits before it runs anything if a master of 0.11.0 is held below level 11", async () => {
  using old = installRelease("0.11.0");
  let main = old.cli;
  const env = () => ({ SKEIN_FEATURE_LEVEL: "10" });
  await using cluster = await ProcessCluster.start({ workers: 0, cli: () => main, env });
  const mark = join(cluster.dir, "ran");
  await run(cluster, [old.cli, "run", "--detach", "--", "touch", mark]);
  main = cli;
  const { code, stderr } = await endOf(cluster.startWorker("new"));
  expect(code).not.toBe(0);
  expect(stderr).toContain("is below feature level 11, which this worker requires.");
  expect(existsSync(mark)).toBe(false);
});

test.for([1, 10])(
  "a function waits, and uses no attempt, if the package was upgraded under a worker of 0.10.0 (perSlot %i)",
  async (perSlot) => {
    using old = installRelease("0.10.0");
    using client = installRelease("0.10.0");
    let main = old.cli;
    await using cluster = await ProcessCluster.start({ workers: 0, cli: () => main });
    cluster.startWorker("w1");
    expect(await run(cluster, [client.cli, "run", "--", "true"])).toMatchObject({ code: 0 });
    await rm(join(old.folder, "dist"), { recursive: true });
    await symlink(dirname(dirname(cli)), join(old.folder, "dist"));
    const job = (await runProgram(cluster, client, submitting(perSlot))).stdout.trim();
    const attempts = async () =>
      (await run(cluster, [client.cli, "task", "get", `${job}/0`, "--json"])).stdout;
    await expect.poll(attempts).toContain("Upgrade the masters, and restart the worker.");

    await cluster.killAll();
    main = cli;
    await cluster.startMaster();
    cluster.startWorker("w1");
    await using skein = await cluster.connect();
    expect(await skein.job(job).results()).toEqual([42]);
  },
);

// Stored bundles contain old clients, and those before 0.10.0 name no version. So the API serves them like any caller.
test.each(["0.1.0", "0.10.0"] as const)(
  "the command line and the SDK of %s get right results",
  async (release) => {
    using old = installRelease(release);
    await using cluster = await ProcessCluster.start({ workers: 1 });
    const command = await run(cluster, [old.cli, "run", "--", "sh", "-c", "echo out; exit 3"]);
    expect(command).toMatchObject({ code: 3, stdout: "out\n" });
    expect(await runProgram(cluster, old, mapping)).toMatchObject({ stdout: "[2,4,6]\n" });
  },
);

async function endOf(child: ChildProcess) {
  let stderr = "";
  child.stderr?.on("data", (chunk: Buffer) => (stderr += String(chunk)));
  await once(child, "close");
  return { code: child.exitCode, stderr };
}

async function runProgram(cluster: ProcessCluster, { project }: Installed, source: string) {
  await writeFile(join(project, "tasks.mjs"), doubling);
  await writeFile(join(project, "main.mjs"), source);
  return run(cluster, [join(project, "main.mjs")], project);
}

function run({ url, token, dir }: ProcessCluster, args: readonly string[], cwd = dir) {
  const env = { ...process.env, SKEIN_URL: url, SKEIN_TOKEN: token };
  return new Promise<{ code: number | null; stdout: string; stderr: string }>((resolve) => {
    const child = execFile(
      process.execPath,
      args,
      { env, cwd, timeout: 30_000 },
      (_, stdout, stderr) => resolve({ code: child.exitCode, stdout, stderr }),
    );
    child.stdin?.end();
  });
}
