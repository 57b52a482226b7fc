// Downloads small payloads in shared requests, for programs and for workers.

import { hash } from "node:crypto";
import { SharedRequests } from "../lib/shared-requests.ts";
import { limits } from "../protocol/limits.ts";

/** A response has the bytes by their verified hash. It omits the payloads that are not on the master's disk. */
export type SmallDownloads = SharedRequests<string, ReadonlyMap<string, Uint8Array>>;

/** `get` calls GET /v1/payloads:small. */
export function sharedDownloads(
  get: (hashes: readonly string[]) => Promise<{ readonly payloads: readonly string[] } | undefined>,
): SmallDownloads {
  return new SharedRequests(limits.smallPayloadsMax, async (hashes: readonly string[]) => {
    const found = (await get(hashes))?.payloads.map((text) => Buffer.from(text, "base64"));
    return found && byHash(found);
  });
}

function byHash(all: readonly Uint8Array[]): ReadonlyMap<string, Uint8Array> {
  return new Map(all.map((bytes) => [hash("sha256", bytes), bytes]));
}
