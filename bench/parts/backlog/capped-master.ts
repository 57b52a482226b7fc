/** A master with default settings under a cap on memory, and what it uses. */
import type { ChildProcess } from "node:child_process";
import { readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { hasEnded, ProcessCluster, until } from "../../../test/processes/process-cluster.ts";
import { keepChild, makeTemporaryDirectory } from "../../lib/cleanup.ts";
import { createMemoryCap, type MemoryCap } from "../../lib/memory-cap.ts";
import { total } from "../../lib/statistics.ts";
import { peakMibOf } from "../../lib/usage.ts";
import type { Database } from "../../systems/system.ts";

export interface MasterOptions {
  readonly memoryMib: number;
  readonly database: Database | undefined;
  /** Prints the master's entire log, and not only its warnings and errors. */
  readonly verbose: boolean;
}

/** No wait of a working master comes near this. */
export const boundMs = 300_000;

export class CappedMaster {
  readonly cluster: ProcessCluster;
  readonly cap: MemoryCap;
  /** Rejects if the master exits without having been told to. */
  readonly death: Promise<never>;

  private constructor(cluster: ProcessCluster, cap: MemoryCap, death: Promise<never>) {
    this.cluster = cluster;
    this.cap = cap;
    this.death = death;
  }

  static async start(open: AsyncDisposableStack, options: MasterOptions): Promise<CappedMaster> {
    const cap = open.use(createMemoryCap(options.memoryMib));
    const death = Promise.withResolvers<never>();
    // A death during a start is reported by the wait for that start.
    death.promise.catch(() => undefined);
    const watch = (child: ChildProcess) => {
      keepChild(child, "SIGKILL");
      printLog(child, options.verbose);
      child.once("exit", (code, signal) => {
        if (child.killed) return;
        const kills = `The cgroup's count of OOM kills is ${cap.oomKills()}.`;
        death.reject(new Error(`The master exited with ${signal ?? code}. ${kills}`));
      });
    };
    const watched = new WeakSet<ChildProcess>();
    const cluster = await ProcessCluster.start({
      workers: 0,
      dir: makeTemporaryDirectory("backlog"),
      node: () => cap.node,
      retryMs: boundMs,
      spawned(_, child) {
        // The cluster announces a master twice.
        if (!watched.has(child)) watch(child);
        watched.add(child);
      },
      ...(options.database && { journal: options.database.url }),
    });
    return new CappedMaster(open.use(cluster), cap, death.promise);
  }

  /** The kernel's high-water mark of the current process. It includes mapped files, such as Node's binary. */
  residentPeakMib(): number {
    return peakMibOf(this.cluster.master.pid ?? 0) || 0;
  }

  /** The blocks of the master's files, including those that it has unlinked but keeps open. */
  async diskBytes(): Promise<number> {
    const statsIn = async (folder: string, recursive: boolean) => {
      // Files and processes disappear at any time.
      const names = await readdir(folder, { recursive }).catch(() => []);
      const stats = await Promise.all(
        names.map((name) => stat(join(folder, name)).catch(() => [])),
      );
      return stats.flat().filter((one) => one.isFile());
    };
    const named = await statsIn(this.cluster.dir, true);
    const opened = await statsIn(`/proc/${this.cluster.master.pid}/fd`, false);
    const files = [...named, ...opened.filter(({ nlink }) => nlink === 0)];
    return 512 * total([...new Map(files.map(({ ino, blocks }) => [ino, blocks])).values()]);
  }

  /** With `emptied`, nothing is left of its folder. */
  async kill({ emptied }: { emptied: boolean }): Promise<void> {
    const { cluster } = this;
    await cluster.killMaster();
    if (!emptied) return;
    for (const name of await readdir(cluster.dir))
      await rm(join(cluster.dir, name), { recursive: true });
  }

  /** Resolves when a probe returns 200. */
  async passes(probe: "livez" | "leaderz"): Promise<void> {
    const { cluster } = this;
    await until(async () => {
      if (hasEnded(cluster.master)) throw new Error("The master exited during its start.");
      const response = await fetch(`${cluster.url}/${probe}`).catch(() => undefined);
      await response?.arrayBuffer();
      return response?.ok ?? false;
    }, boundMs);
  }
}

function printLog({ stderr }: ChildProcess, verbose: boolean): void {
  if (!stderr) return;
  createInterface(stderr).on("line", (line) => {
    if (verbose || !/"level":"(info|debug)"/.test(line)) console.error(`master: ${line}`);
  });
}
