// Uploads and downloads small files in shared requests. Masters before version 0.7.0 lack these routes.

import { hash } from "node:crypto";
import type { Client } from "../../client/index.ts";
import { SharedRequests } from "../../lib/shared-requests.ts";
import { limits } from "../../protocol/limits.ts";

/** A response has the hashes that the cluster has stored. */
export type SmallUploads = SharedRequests<Buffer, readonly string[]>;

export function smallUploads(client: Client, signal: AbortSignal | undefined): SmallUploads {
  return new SharedRequests(limits.smallPayloadsMax, async (files) => {
    const payloads = files.map((bytes) => bytes.toString("base64"));
    return (await client.putSmallPayloads?.(payloads, { signal, retryMs: 0 }))?.hashes;
  });
}

/** A response has the bytes by their verified hash. It omits the files that are not on the master's disk. */
export type SmallDownloads = SharedRequests<string, Found>;
type Found = ReadonlyMap<string, Uint8Array>;

export function smallDownloads(client: Client, signal: AbortSignal | undefined): SmallDownloads {
  return new SharedRequests<string, Found>(limits.smallPayloadsMax, async (hashes) => {
    const answer = await client.smallPayloads?.(hashes, { signal, retryMs: 0 });
    const found = answer?.payloads.map((text) => Buffer.from(text, "base64"));
    return found && new Map(found.map((bytes) => [hash("sha256", bytes), bytes]));
  });
}
