// Uploads and downloads small files in shared requests.

import type { Client } from "../../client/index.ts";
import { sharedDownloads, type SmallDownloads } from "../../files/small-downloads.ts";
import { SharedRequests } from "../../lib/shared-requests.ts";
import { limits } from "../../protocol/limits.ts";

/** A response has the hashes that the cluster has stored. */
export type SmallUploads = SharedRequests<Buffer, readonly string[]>;

export function smallUploads(client: Client, signal: AbortSignal | undefined): SmallUploads {
  return new SharedRequests(limits.smallPayloadsMax, async (files) => {
    const payloads = files.map((bytes) => bytes.toString("base64"));
    return (await client.putSmallPayloads(payloads, { signal, retryMs: 0 })).hashes;
  });
}

export function smallDownloads(client: Client, signal: AbortSignal | undefined): SmallDownloads {
  return sharedDownloads((hashes) => client.smallPayloads(hashes, { signal, retryMs: 0 }));
}
