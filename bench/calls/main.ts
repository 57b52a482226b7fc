/**
 * `npm run bench -- calls [--quick] [--no-peers] [--only speed,function,faults,restart,wake,scale,batch]`
 *
 * Measures calls to services through a real gateway. It needs Linux and wrk, and the comparison needs nginx.
 * `--quick` only shows that it all runs.
 */
import { spawnSync } from "node:child_process";
import { runSuite } from "../suite.ts";
import { besideBatch } from "./batch.ts";
import { failedCalls } from "./faults.ts";
import { functionCall, throughGateway } from "./speed.ts";
import { restart, scaleUp, wake } from "./starts.ts";

export function runCalls(args: readonly string[]): Promise<void> {
  return runSuite("calls", args, (quick, withPeers) => {
    for (const tool of withPeers ? ["wrk", "nginx"] : ["wrk"]) {
      if (spawnSync(tool, ["-v"]).error) throw new Error(`This benchmark needs ${tool} on PATH.`);
    }
    const rounds = (full: number) => (quick ? 1 : full);
    return {
      speed: () => throughGateway(rounds(5), 1, withPeers),
      function: () => functionCall(rounds(7)),
      faults: () => failedCalls(quick ? 1 : 100_000),
      restart: () => restart(rounds(5)),
      wake: () => wake(rounds(5)),
      scale: () => scaleUp(rounds(3)),
      batch: () => besideBatch(rounds(5), quick ? 1 : 2),
    };
  });
}
