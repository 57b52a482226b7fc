// A cluster that runs a release until `upgrade` kills it. Its application lists each effect in the file `ledger`.

import { execFile } from "node:child_process";
import { copyFile, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { linkSkein } from "../tools/frameworks.ts";
import { installRelease, type Release } from "./releases.ts";

/** `appFile` is the name of a module in this folder. */
export async function startUpgradeSite(release: Release, appFile: string) {
  const installed = installRelease(release);
  let now = { cli: installed.cli, project: installed.project };
  const cluster = await ProcessCluster.start({ workers: 0, cpus: 4, cli: () => now.cli });
  const folder = cluster.dir;
  await linkSkein(folder);
  await writeFile(join(folder, "ledger"), "");
  for (const project of [installed.project, folder])
    await copyFile(join(import.meta.dirname, appFile), join(project, "app.mjs"));
  return {
    cluster,
    folder,
    ledger: async () =>
      (await readFile(join(folder, "ledger"), "utf8")).trimEnd().split("\n").toSorted(),
    async startWorker({ isApp }: { isApp: boolean }) {
      const app = ["--app", join(now.project, "app.mjs"), "--app-dir", now.project];
      cluster.startWorker("w1", isApp ? app : []);
      await cluster.workersActive(1);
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
      await cluster.killAll();
      now = { cli, project: folder };
      await cluster.startMaster();
      await writeFile(join(folder, "upgraded"), "");
    },
    repair: () => writeFile(join(folder, "repaired"), ""),
    async [Symbol.asyncDispose]() {
      await cluster[Symbol.asyncDispose]();
      installed[Symbol.dispose]();
    },
  };
}
