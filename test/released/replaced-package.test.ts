// `npm install` replaces the package under running processes of the previous release, which then start their threads and
// slots from this version's files.

import { execFile } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { rm, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { installRelease, previousRelease } from "./releases.ts";

const tasks = `
import { defineTask } from "skein";
export const double = defineTask({ name: "double", run: (n, ctx) => ctx.step("double", () => 2 * n) });`;

const program = `
import { connect } from "skein";
import { double } from "./tasks.mjs";
await using skein = await connect();
const results = [];
for (let n = 1; n <= 10; n++) results.push(await skein.run(double, n));
console.log(results.join());`;

test("jobs still run, and the master stores nothing with the newer code until it restarts", async () => {
  using replaced = installRelease(previousRelease);
  using client = installRelease(previousRelease);
  let main = replaced.cli;
  const env = () => ({ SKEIN_SNAPSHOT_BATCHES: "3" });
  await using cluster = await ProcessCluster.start({ workers: 0, cli: () => main, env });
  const run = async (...args: string[]) => {
    const variables = { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
    const running = promisify(execFile)(process.execPath, args, { env: variables });
    running.child.stdin?.end();
    return (await running).stdout;
  };
  cluster.startWorker("w1");
  await run(client.cli, "run", "--", "true");
  const master = await cluster.leader();
  await expect.poll(() => readdirSync(join(master.own, "snapshots"))).not.toEqual([]);
  await rm(join(replaced.folder, "dist"), { recursive: true });
  await symlink(dirname(dirname(cli)), join(replaced.folder, "dist"));

  await writeFile(join(client.project, "tasks.mjs"), tasks);
  await writeFile(join(client.project, "main.mjs"), program);
  expect(await run(join(client.project, "main.mjs"))).toBe("2,4,6,8,10,12,14,16,18,20\n");
  await expect.poll(() => cluster.errors.join()).toMatch(/snapshot.*Restart the master/);
  const backup = join(cluster.dir, "backup");
  await expect(run(client.cli, "backup", backup)).rejects.toThrow();
  expect(existsSync(backup)).toBe(false);

  await cluster.killAll();
  main = cli;
  await cluster.startMaster();
  await using skein = await cluster.connect();
  expect((await skein.client.jobs({ filter: "state:succeeded" })).items).toHaveLength(11);
});
