/** Samples the memory, handles, files and disk of every process of a cluster. */
import { lstat, readdir } from "node:fs/promises";
import { join } from "node:path";
import { total } from "../../../bench/lib/statistics.ts";
import { mibOf } from "../../../bench/lib/usage.ts";
import { descendantsOf, type ProcessCluster } from "../process-cluster.ts";
import type { Sample } from "./growth.ts";

export async function sampleOf(
  cluster: ProcessCluster,
  workers: readonly string[],
  journalBytes: number,
): Promise<Sample> {
  const sample: Record<string, Sample[string]> = {};
  for (const { id, child, own } of cluster.masters) {
    sample[id] = { ...(await ofLargest([child.pid ?? 0])), ...(await ofFolder(own, ["history"])) };
  }
  for (const id of workers) {
    const [worker = 0, ...slots] = descendantsOf(cluster.worker(id).pid ?? 0);
    sample[id] = { ...(await ofLargest([worker])), ...(await ofFolder(cluster.workerDir(id))) };
    // A worker that has just started may have no slot yet.
    if (id === workers[0]) sample[`the largest slot of ${id}`] = await ofLargest(slots);
  }
  // The journal's file never shrinks after a late trim, so only its used pages count.
  sample["the journal"] = { "MiB on disk": journalBytes / 2 ** 20 };
  sample["other files"] = await ofFolder(cluster.dir, ["masters", "workers", "journal.db"]);
  return sample;
}

async function ofLargest(pids: readonly number[]) {
  const handles = await Promise.all(pids.map((pid) => namesIn(`/proc/${pid}/fd`)));
  return {
    "MiB of memory": Math.max(0, ...pids.map((pid) => mibOf(pid, "Rss"))),
    handles: Math.max(0, ...handles.map(({ length }) => length)),
  };
}

/** Folders count as files, because each takes an inode. */
export async function ofFolder(folder: string, without: readonly string[] = []) {
  const paths = (await namesIn(folder))
    .filter((name) => !without.includes(name))
    .map((name) => join(folder, name));
  const sizes: number[] = [];
  for (const path of paths) {
    const found = await lstat(path).catch(() => undefined);
    sizes.push(found?.size ?? 0);
    if (found?.isDirectory()) for (const name of await namesIn(path)) paths.push(join(path, name));
  }
  return { files: paths.length, "MiB on disk": total(sizes) / 2 ** 20 };
}

/** Files and processes come and go while they are counted. */
function namesIn(folder: string): Promise<string[]> {
  return readdir(folder).catch(() => []);
}

export function describeSample(sample: Sample): string {
  const lines = Object.entries(sample).map(([name, figures]) => {
    const parts = Object.entries(figures).map(([unit, value]) => `${Math.round(value)} ${unit}`);
    return `  ${name}: ${parts.join(", ")}`;
  });
  return lines.join("\n");
}
