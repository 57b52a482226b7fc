/**
 * `npm run bench -- compute [--quick] [--only segments,first,ready,files,use]`
 *
 * Measures files, environments, the cache and measured use, beside GNU parallel and GNU time. It needs
 * micromamba, and parallel, time, rsync and openssh-server from Debian. As root, sshd needs the folder /run/sshd.
 * `npm run bench -- first-version --only last` has the rate of tiny tasks.
 */
import { runSuite } from "../suite.ts";
import { firstTask, readyEnvironment, smallFiles } from "./costs.ts";
import { segments } from "./segments.ts";
import { measuredUse } from "./use.ts";

export function runCompute(args: readonly string[]): Promise<void> {
  return runSuite("compute", args, (quick) => ({
    segments: () => (quick ? segments(1, 6) : segments(2, 100)),
    first: () => firstTask(quick ? 1 : 5),
    ready: () => readyEnvironment(quick ? 1 : 21, 300),
    files: () => smallFiles(quick ? 1 : 3, 300),
    use: () => measuredUse(quick ? 1 : 3),
  }));
}
