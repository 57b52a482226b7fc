// Uploads and downloads small payloads in shared requests. Masters before version 0.7.0 lack these routes.

import { hash as hashOf } from "node:crypto";
import { SharedRequests } from "../../lib/shared-requests.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { MasterHttp, MasterRequest } from "./master-http.ts";
import { bytesOf, type ResultSource } from "./upload.ts";

const path = "/v1/payloads:small";

/** A response has the hashes that the leader has stored. */
export type SmallUploads = SharedRequests<ResultSource, readonly string[]>;

export function smallUploads(http: MasterHttp, signal: AbortSignal): SmallUploads {
  return new SharedRequests(limits.smallPayloadsMax, async (sources) => {
    const payloads = sources.map((source) => Buffer.from(bytesOf(source)).toString("base64"));
    const body = JSON.stringify({ payloads });
    const content = { contentType: "application/json", bytes: body.length, body: () => body };
    const request = { method: "POST", path, signal, ...content } as const;
    return (await askLeader<{ hashes: readonly string[] }>(http, request))?.hashes;
  });
}

/** A response has the bytes by their verified hash. It omits the payloads that are not on the leader's disk. */
export type SmallDownloads = SharedRequests<string, Found>;
type Found = ReadonlyMap<string, Uint8Array>;

export function smallDownloads(http: MasterHttp, signal: AbortSignal): SmallDownloads {
  return new SharedRequests<string, Found>(limits.smallPayloadsMax, async (hashes) => {
    const request = { method: "GET", path: `${path}?hashes=${hashes.join(",")}`, signal } as const;
    const answer = await askLeader<{ payloads: readonly string[] }>(http, request);
    const found = answer?.payloads.map((text) => Buffer.from(text, "base64"));
    return found && new Map(found.map((bytes) => [hashOf("sha256", bytes), bytes]));
  });
}

async function askLeader<Body>(
  http: MasterHttp,
  request: MasterRequest & { readonly signal: AbortSignal },
): Promise<Body | undefined> {
  request.signal.throwIfAborted();
  // A master that is too old may also answer with a status that is retried forever.
  const late = new AbortController();
  const giveUp = () => late.abort();
  const timer = setTimeout(giveUp, limits.heldMs);
  request.signal.addEventListener("abort", giveUp);
  try {
    const answer = await http.request(
      {
        ...request,
        signal: late.signal,
        leaderOnly: true,
        onFailed: ({ detail }) => {
          throw new SkeinError("internal", detail);
        },
      },
      // The leader's responses are trusted.
      (response) => response.json() as Promise<Body>,
    );
    return answer.kind === "ok" ? answer.value : undefined;
  } finally {
    clearTimeout(timer);
    request.signal.removeEventListener("abort", giveUp);
  }
}
