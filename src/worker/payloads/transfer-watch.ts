// Detects whether the worker's data work is making progress: downloads, uploads, and hashing, copying or unpacking on
// its disk. An attempt that waits for such work counts as progressing meanwhile.
//
// The work is not attributed to attempts. Transfers share a few connections and one rate limit, so an attempt that
// waits behind the transfers of others is not stuck either. In return, an attempt whose own transfer is stuck counts as
// progressing while others advance.

export interface TransferSources {
  /** Grows while requests to the masters advance. */
  readonly requests: () => number;
  /**
   * The bytes of blobs that were sent and received. Absent for a hosted worker, which has no disk and shares its
   * process.
   */
  readonly blobBytes?: () => number;
}

/** Thresholds above what a worker uses for its sessions and logs between two calls that are a few seconds apart. */
const localWork = { cpuMs: 500, diskBlocks: 2_048 };

/** Returns a function that says whether anything has advanced since its last call. */
export function watchTransfers({ requests, blobBytes }: TransferSources): () => boolean {
  const read = () => {
    const { userCPUTime, systemCPUTime, fsRead, fsWrite } = process.resourceUsage();
    const moved = requests() + (blobBytes?.() ?? 0);
    return { moved, cpuMs: (userCPUTime + systemCPUTime) / 1_000, diskBlocks: fsRead + fsWrite };
  };
  let last = read();
  return () => {
    const [before, now] = [last, (last = read())];
    const hasWorked =
      now.cpuMs - before.cpuMs >= localWork.cpuMs ||
      now.diskBlocks - before.diskBlocks >= localWork.diskBlocks;
    return now.moved > before.moved || (blobBytes !== undefined && hasWorked);
  };
}
