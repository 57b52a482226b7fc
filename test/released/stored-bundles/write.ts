// Wrote data.tar.br: a cluster of 0.11.0 with bundles that the real packages of three releases have built.
// Its queue and its schedule are paused, so nothing in it depends on the date.

import { execFile, execFileSync } from "node:child_process";
import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { brotliCompressSync } from "node:zlib";
import { ProcessCluster } from "../../processes/process-cluster.ts";
import { installRelease } from "../releases.ts";

using master = installRelease("0.11.0");
await using cluster = await ProcessCluster.start({ workers: 1, cpus: 2, cli: () => master.cli });
{
  await using skein = await cluster.connect();
  await skein.client.setQueue("stored", { paused: true });
}
for (const release of ["0.1.0", "0.6.0", "0.11.0"] as const) {
  using installed = installRelease(release);
  for (const file of ["tasks.mjs", "flows.mjs", "submit.mjs"])
    copyFileSync(join(import.meta.dirname, file), join(installed.project, file));
  await promisify(execFile)(process.execPath, ["submit.mjs", release], {
    cwd: installed.project,
    env: { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token },
  });
}
await cluster.killAll();
const tar = execFileSync("tar", ["cf", "-", "--exclude=./workers", "-C", cluster.dir, "."], {
  maxBuffer: Infinity,
});
writeFileSync(join(import.meta.dirname, "data.tar.br"), brotliCompressSync(tar));
