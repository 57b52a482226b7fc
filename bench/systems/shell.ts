/** A user's folder and shell, beside a cluster whose one worker has its own data directory. */
import { execFile } from "node:child_process";
import { mkdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { cli as ownCli, ProcessCluster } from "../../test/processes/process-cluster.ts";
import { envOfCommand } from "./master-env.ts";

export const cores: number = availableParallelism();

export interface Shell {
  readonly cluster: ProcessCluster;
  readonly dir: string;
  /** Runs a line in the user's folder, where `skein` reaches the cluster. It throws if the line fails. */
  run(line: string): Promise<{ stdout: string; stderr: string; seconds: number }>;
}

export async function startShell(open: AsyncDisposableStack, cli = ownCli): Promise<Shell> {
  const options = { workers: 1, cpus: cores, machines: true, cli: () => cli, env: envOfCommand };
  const cluster = open.use(await ProcessCluster.start(options));
  const dir = join(cluster.dir, "user");
  mkdirSync(dir);
  const env = { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
  const skein = `skein() { '${process.execPath}' '${cli}' "$@"; }`;
  return {
    cluster,
    dir,
    async run(line) {
      const began = performance.now();
      const args = ["-ec", `exec < /dev/null; ${skein}; ${line}`];
      const output = await promisify(execFile)("bash", args, { cwd: dir, env });
      return { ...output, seconds: (performance.now() - began) / 1_000 };
    },
  };
}
