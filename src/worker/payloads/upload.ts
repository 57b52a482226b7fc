// The HTTP requests that put one large result into the leader's payload store.

import { createHash } from "node:crypto";
import { createReadStream, readFileSync } from "node:fs";
import { stat } from "node:fs/promises";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { LeaderFailure, MasterHttp } from "./master-http.ts";

export type ResultSource =
  | { readonly file: string; readonly size?: number }
  | { readonly bytes: Uint8Array };

export interface StoredResult {
  readonly hash: string;
  readonly size: number;
}

/** Computes a result's hash and size. The leader decides whether it is too large. */
export async function identify(source: ResultSource): Promise<StoredResult> {
  const size = await sizeOf(source);
  // A stream costs several times as much as reading a small file.
  const isSmall = size <= limits.blobBytesAbove;
  return { hash: await hashOf(isSmall ? { bytes: bytesOf(source) } : source), size };
}

export async function sizeOf(source: ResultSource): Promise<number> {
  return "bytes" in source ? source.bytes.length : (source.size ?? (await stat(source.file)).size);
}

export function bytesOf(source: ResultSource): Uint8Array {
  return "bytes" in source ? source.bytes : readFileSync(source.file);
}

/** Whether the leader has the payload. Waits indefinitely for a leader. */
export async function isStored(
  http: MasterHttp,
  hash: string,
  signal: AbortSignal,
): Promise<boolean> {
  const path = `/v1/payloads/${hash}`;
  const request = { method: "HEAD", path, signal, leaderOnly: true } as const;
  const answer = await http.request(request, (body) => body.bytes());
  return answer.kind === "ok";
}

export interface UploadOptions {
  readonly signal: AbortSignal;
  /** Called each time the leader fails to store the result. It throws to stop retrying. */
  readonly onFailed: (failure: LeaderFailure) => void;
}

/** Uploads a result. Retries until it is stored, the leader rejects it permanently, or `onFailed` throws. */
export async function upload(
  http: MasterHttp,
  { hash, size }: StoredResult,
  source: ResultSource,
  { signal, onFailed }: UploadOptions,
): Promise<void> {
  const answer = await http.request(
    {
      method: "PUT",
      path: `/v1/payloads/${hash}`,
      signal,
      contentType: "application/octet-stream",
      bytes: size,
      body: () => ("file" in source ? createReadStream(source.file) : source.bytes),
      leaderOnly: true,
      onFailed,
    },
    (body) => body.bytes(),
  );
  if (answer.kind === "ok") return;
  const code = answer.kind === "refused" && answer.status === 413 ? "too_large" : "payload_differs";
  throw new SkeinError(code, `A result could not be stored: ${answer.message}`);
}

async function hashOf(source: ResultSource): Promise<string> {
  const hash = createHash("sha256");
  if ("bytes" in source) return hash.update(source.bytes).digest("hex");
  for await (const chunk of createReadStream(source.file)) hash.update(chunk as Buffer);
  return hash.digest("hex");
}
