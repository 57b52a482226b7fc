// Tests real workers that prepare environments: their options, their deaths, and faults around them.

import { execFile } from "node:child_process";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { connect } from "skein";
import { afterAll, beforeAll, expect, test } from "vitest";
import { cli, isAlive, ProcessCluster } from "../process-cluster.ts";

const workerArgs = ["--prepare-env", "REGISTRY_KEY"];
let cluster: ProcessCluster;
beforeAll(async () => {
  cluster = await ProcessCluster.start({
    masters: 2,
    workers: 1,
    cpus: 2,
    workerArgs,
    env: (dir) => ({
      REGISTRY_KEY: "open-sesame",
      KILL_AT: join(dir, "kill-at"),
      NODE_OPTIONS: `--require ${JSON.stringify(join(import.meta.dirname, "kill-at.cjs"))}`,
    }),
  });
});
afterAll(() => cluster[Symbol.asyncDispose]());

function skein(...args: string[]): Promise<{ stdout: string; stderr: string }> {
  const env = { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
  const running = promisify(execFile)(process.execPath, [cli, ...args], { env, cwd: cluster.dir });
  running.child.stdin?.end();
  return running;
}

async function submit(...args: string[]): Promise<string> {
  return (await skein(...args.toSpliced(1, 0, "--detach"))).stdout.trim();
}

const at = (name: string) => join(cluster.dir, name);
const awaits = (name: string) => `until test -e ${at(name)}; do sleep 0.1; done`;

test("a build gets its files and the masked secret but no task token, and slots get no secret", async () => {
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
  expect(stderr).toBe('Preparing the layer "prepare".\n');
  const [job] = JSON.parse((await skein("job", "list", "--json")).stdout).items;
  expect((await skein("logs", job.id)).stderr).toContain("key ***, pass none");
});

test("a worker that is killed in a build leaves no process and no half layer", async () => {
  const pids = join(cluster.dir, "pids");
  const prepare = `test -e ${pids} && exec touch whole; touch half ready; setsid sleep 600 & echo $$ $! > ${pids}; wait`;
  const job = await submit(
    "run",
    "--prepare",
    prepare,
    "--",
    "sh",
    "-c",
    'test "$(ls "$SKEIN_LAYERS")" = whole',
  );
  await expect.poll(() => existsSync(pids) && readFileSync(pids, "utf8")).toMatch(/\n/);
  await cluster.killWorker("w1");
  cluster.startWorker("w1");
  await skein("job", "get", job, "--wait");
  expect(readFileSync(pids, "utf8").split(" ").map(Number).filter(isAlive)).toEqual([]);
  expect(readdirSync(join(cluster.workerDir("w1"), "environments")).join()).not.toContain(
    "downloads",
  );
});

const stages: [string, string, number][] = [
  ["makes the folders", "mkdir .*downloads$", 1],
  ["writes the record", "rename .*ready.draft$", 2],
  ["deletes the downloads", "rm .*downloads$", 2],
  ["measures the layer", "readdir .*/environments/", 2],
];

test.each(stages)(
  "a worker that is killed while it %s builds from nothing again",
  async (stage, call, builds) => {
    const root = join(cluster.workerDir("w1"), "environments");
    const before = existsSync(root) ? readdirSync(root) : [];
    writeFileSync(at("kill-at"), call);
    const prepare = `mkdir own "$SKEIN_DOWNLOADS/own" && echo >> "${at(stage)}" && cp "${at(stage)}" own/builds`;
    const running = skein(
      "run",
      "--prepare",
      prepare,
      "--",
      "sh",
      "-c",
      'cat "$SKEIN_LAYERS/own/builds"',
    );
    await expect.poll(() => cluster.worker("w1").signalCode).toBe("SIGKILL");
    cluster.startWorker("w1");
    expect((await running).stdout).toBe("\n".repeat(builds));
    const [layer, ...others] = readdirSync(root)
      .filter((name) => !before.includes(name))
      .sort();
    expect(others).toEqual([`${layer}.ready`]);
  },
);

test("a build goes on when the leader changes", async () => {
  const job = await submit(
    "run",
    "--prepare",
    `echo x >> ${at("builds")}; ${awaits("elected")}`,
    "--",
    "true",
  );
  await expect.poll(() => existsSync(at("builds"))).toBe(true);
  const leader = await cluster.leader();
  await skein("master", "step-down");
  expect(await cluster.leader()).not.toBe(leader);
  writeFileSync(at("elected"), "");
  await skein("job", "get", job, "--wait");
  expect(readFileSync(at("builds"), "utf8")).toBe("x\n");
});

test("when the registry goes down in a job, a prepared worker goes on and a new one pauses", async () => {
  writeFileSync(at("registry"), "");
  const script = `test {} = 1 && exit; touch ${at("began-{}")}; ${awaits("paused")}`;
  const job = await submit(
    "map",
    "--input",
    "1..9",
    "--prepare",
    `cat ${at("registry")}`,
    "--bash",
    script,
  );
  await expect.poll(() => existsSync(at("began-3"))).toBe(true);
  rmSync(at("registry"));
  cluster.startWorker("w2");
  await expect
    .poll(async () => (await skein("why", `${job}/8`)).stdout)
    .toMatch(/could\s+not\s+prepare/);
  writeFileSync(at("paused"), "");
  const { stdout } = await skein("job", "get", job, "--wait", "--json");
  expect(JSON.parse(stdout).counts.succeeded).toBe(9);
  cluster.worker("w2").kill();
  await expect.poll(() => cluster.worker("w2").exitCode).not.toBeNull();
});

test("why says that a worker is in a build, whichever master is asked", async () => {
  const job = await submit("run", "--prepare", "sleep 600", "--", "true");
  await expect
    .poll(async () => (await skein("why", job)).stdout)
    .toMatch(/preparing\s+its\s+environment/);
  for (const url of cluster.urls) {
    await using program = await connect({ url, token: cluster.token });
    const verdict = async () => (await program.job(job).why(0)).verdict;
    await expect.poll(verdict).toContain("preparing its environment");
  }
  await skein("job", "cancel", job);
});

test("a worker with --no-prepare runs only jobs without an environment", async () => {
  await cluster.killWorker("w1");
  // Such a worker refuses --prepare-env.
  workerArgs.length = 0;
  cluster.startWorker("w1", ["--no-prepare"]);
  await skein("run", "--", "true");
  const job = await submit("run", "--prepare", "true", "--", "true");
  expect((await skein("why", job)).stdout).toContain("--no-prepare");
});
