// The blobs on one worker's machine. They outlive the worker's processes.

import type { DiskSpace } from "../../../src/worker/data/room.ts";
import { blobOf } from "./knobs.ts";

export class BlobDisk {
  readonly files = new Set<string>();
  /** The copies that a fault has destroyed here. The checker does not blame the cluster for them. */
  readonly destroyed = new Set<string>();
  size = 0;
  /** The share of the disk that other programs fill. */
  othersShare = 0;
  /** No transfer reaches or leaves this machine until then. */
  cutUntil = 0;

  get space(): DiskSpace {
    let free = Math.round(this.size * (1 - this.othersShare));
    for (const hash of this.files) free -= blobOf(hash).size;
    return { size: this.size, free: Math.max(0, free) };
  }

  /** Returns false if the disk is full. */
  write(hash: string): boolean {
    if (!this.files.has(hash) && blobOf(hash).size > this.space.free) return false;
    this.files.add(hash);
    return true;
  }

  destroy(hashes: readonly string[]): void {
    for (const hash of hashes) if (this.files.delete(hash)) this.destroyed.add(hash);
  }
}
