// Holds the system calls of a short command: those of the worker, of its slot, and of the child until its exec.

import { execFile, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { threadsOf, treeOf } from "../../src/worker/slots/common/process-tree.ts";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { compareWithList, sumOf } from "./recorded-list.ts";
import { typicalCalls } from "./system-calls.ts";

const [program, samples, margin] = ["/bin/echo", 41, 1.05];
/** With -D, the traced process keeps the pid by which the cluster kills it. */
const options = ["-D", "-f", "-y"];
const canTrace = spawnSync("strace", [...options, "true"], { stdio: "ignore" }).status === 0;

test.skipIf(!canTrace)(
  "a short command makes no more system calls than are recorded (skipped where strace cannot run)",
  async () => {
    const dir = mkdtempSync(join(tmpdir(), "skein-counts-"));
    const [tracedNode, trace] = [join(dir, "traced-node"), join(dir, "trace")];
    const script = `#!/bin/sh\nexec strace ${options.join(" ")} -o '${trace}' '${process.execPath}' "$@"\n`;
    writeFileSync(tracedNode, script, { mode: 0o755 });
    const node = (name: string) => (name === "w1" ? tracedNode : process.execPath);
    await using cluster = await ProcessCluster.start({ dir, workers: 1, node });

    const env = { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
    const args = [cli, "map", "--input", `1..${samples}`, "--", program, "{}"];
    await promisify(execFile)(process.execPath, args, { env, timeout: 120_000 });
    const owners = treeOf(cluster.worker("w1").pid ?? 0).flatMap((pid, i) =>
      threadsOf(pid).map((thread) => [thread, i === 0 ? "worker" : "slot"] as const),
    );
    const counts = typicalCalls(readFileSync(trace, "utf8"), program, new Map(owners));

    const total = sumOf(counts);
    const { recorded, why } = compareWithList("command.txt", counts, [`total: ${total} calls`]);
    expect(total, why).toBeLessThanOrEqual(sumOf(recorded) * margin);
    expect(total, "The trace is incomplete, or the list is outdated").toBeGreaterThan(
      sumOf(recorded) * 0.8,
    );
  },
);
