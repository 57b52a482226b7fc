// A cluster that runs a release until `upgrade` kills it. Its application lists each effect in the file `ledger`.

import { execFile } from "node:child_process";
import { copyFile, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Skein } from "skein";
import { createProducer, type Producer } from "skein/producer";
import { cli, ProcessCluster, until } from "../processes/process-cluster.ts";
import { linkSkein } from "../tools/frameworks.ts";
import { installRelease, type Release } from "./releases.ts";

/** `appFile` is the name of a module in this folder. */
export async function startUpgradeSite(release: Release, appFile: string) {
  const installed = installRelease(release);
  let now = { cli: installed.cli, project: installed.project };
  const cluster = await ProcessCluster.start({ workers: 0, cpus: 4, cli: () => now.cli });
  const folder = cluster.dir;
  // Today's SDK refuses an older master. A release's own connection has the methods of a producer.
  const sdk = await import(join(installed.folder, "dist", "sdk", "index.js"));
  let skein: Skein = await sdk.connect({ url: cluster.url, token: cluster.token });
  let jobs = skein as unknown as Producer;
  await linkSkein(folder);
  await writeFile(join(folder, "ledger"), "");
  for (const project of [installed.project, folder])
    await copyFile(join(import.meta.dirname, appFile), join(project, "app.mjs"));
  return {
    cluster,
    folder,
    get skein() {
      return skein;
    },
    get jobs() {
      return jobs;
    },
    ledger: async () =>
      (await readFile(join(folder, "ledger"), "utf8")).trimEnd().split("\n").toSorted(),
    async startWorker({ isApp }: { isApp: boolean }) {
      const app = ["--app", join(now.project, "app.mjs"), "--app-dir", now.project];
      cluster.startWorker("w1", isApp ? app : []);
      const workers = async () => (await skein.client.workers()).items;
      await until(async () =>
        (await workers()).some((one) => one.state === "active" && one.connected),
      );
    },
    async submitBatch(input: object) {
      const script = `import { connect } from "skein";
        import { batch } from "./app.mjs";
        const skein = await connect();
        console.log((await skein.submit(batch, ${JSON.stringify(input)})).id);
        await skein.close();`;
      const env = { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
      const args = ["--input-type=module", "--eval", script];
      const run = promisify(execFile)(process.execPath, args, { cwd: now.project, env });
      return (await run).stdout.trim();
    },
    async upgrade() {
      await skein.close();
      await cluster.killAll();
      now = { cli, project: folder };
      await cluster.startMaster();
      skein = await cluster.connect();
      jobs = createProducer({ skein });
      await writeFile(join(folder, "upgraded"), "");
    },
    repair: () => writeFile(join(folder, "repaired"), ""),
    async [Symbol.asyncDispose]() {
      await skein.close();
      await cluster[Symbol.asyncDispose]();
      installed[Symbol.dispose]();
    },
  };
}
