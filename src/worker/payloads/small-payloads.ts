// Uploads and downloads small payloads in shared requests.

import { sharedDownloads, type SmallDownloads } from "../../files/small-downloads.ts";
import { type Gathering, SharedRequests } from "../../lib/shared-requests.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { MasterHttp, MasterRequest } from "./master-http.ts";
import { bytesOf, type ResultSource } from "./upload.ts";

const path = "/v1/payloads:small";

/** The response lists the hashes that the leader has stored. */
export type SmallUploads = SharedRequests<ResultSource, readonly string[]>;

export function smallUploads(
  http: MasterHttp,
  signal: AbortSignal,
  gathering?: Gathering,
): SmallUploads {
  const send = async (sources: readonly ResultSource[]) => {
    const payloads = sources.map((source) => Buffer.from(bytesOf(source)).toString("base64"));
    const body = JSON.stringify({ payloads });
    const content = { contentType: "application/json", bytes: body.length, body: () => body };
    const request = { method: "POST", path, signal, ...content } as const;
    return (await askLeader<{ hashes: readonly string[] }>(http, request))?.hashes;
  };
  return new SharedRequests(limits.smallPayloadsMax, send, gathering);
}

export function smallDownloads(http: MasterHttp, signal: AbortSignal): SmallDownloads {
  return sharedDownloads((hashes) =>
    askLeader(http, { method: "GET", path: `${path}?hashes=${hashes.join(",")}`, signal }),
  );
}

async function askLeader<Body>(
  http: MasterHttp,
  request: MasterRequest & { readonly signal: AbortSignal },
): Promise<Body | undefined> {
  request.signal.throwIfAborted();
  // A proxy that blocks this route may answer with a status that is retried forever.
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
