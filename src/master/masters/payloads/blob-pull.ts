// Copies the blobs that other masters keep (B13). The journal does not record which blobs those are, so each master is
// asked for its list. Every master needs them all, because it may be the only one left when the others' disks are
// replaced.

import { text } from "node:stream/consumers";
import type { PayloadStore } from "../../../payloads/payload-store.ts";
import { openFromPeer, peerBlobsPath, type PeerAccess } from "../peers/peer-http.ts";
import type { PayloadPull } from "./payload-pull.ts";

export interface BlobPullOptions extends PeerAccess {
  readonly payloads: Pick<PayloadStore, "has">;
  readonly others: () => readonly string[];
  readonly blobs: {
    /** Whether the journal names any blob. */
    exist(): boolean;
    isUsed(hash: string): boolean;
    hasRoom(bytes: number): boolean;
  };
}

/** Checking this many lines takes a few milliseconds. */
const sliceLines = 5_000;

/** Returns the number of blobs that another master keeps and this one still lacks. */
export async function pullBlobs(options: BlobPullOptions, pull: PayloadPull): Promise<number> {
  const { payloads, blobs } = options;
  if (!blobs.exist()) return 0;
  const lists = options.others().map(async (from) => ({ from, list: await listOf(from, options) }));
  const lacking = new Set<string>();
  let scanned = 0;
  for (const { from, list } of await Promise.all(lists)) {
    for (const [, hash = "", size] of list.matchAll(/^([0-9a-f]{64}) (\d+)$/gm)) {
      if (++scanned % sliceLines === 0) await new Promise((resolve) => setImmediate(resolve));
      if (payloads.has(hash) || !blobs.isUsed(hash)) continue;
      const isHere = blobs.hasRoom(Number(size)) && (await pull.pull(hash, { first: from }));
      if (isHere) lacking.delete(hash);
      else lacking.add(hash);
    }
  }
  return lacking.size;
}

async function listOf(address: string, { token, dialer }: PeerAccess): Promise<string> {
  try {
    return await text(await openFromPeer(address, peerBlobsPath, { token, dialer }));
  } catch {
    // That master is unreachable. The leader's repair still finds the blobs that only that master has.
    return "";
  }
}
