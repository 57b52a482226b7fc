// Downloads a stored file, or a part of it.
//
// - A download that is interrupted resumes at the same byte, through whichever master responds.
// - A whole file is compared with its hash before its last chunk is handed out. A part has no hash.

import { createHash } from "node:crypto";
import type { Client } from "../../client/index.ts";
import { retryDelayMs } from "../../client/retry.ts";
import { pause } from "../../client/wait.ts";
import { saveFile } from "../../files/save.ts";
import type { SmallDownloads } from "../../files/small-downloads.ts";
import type { FileRef } from "../../protocol/data/values.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { limitPerClient } from "./client-limit.ts";
import { smallDownloads } from "./small-files.ts";

export interface DownloadOptions {
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((file: FileRef, bytes: number) => void) | undefined;
}

interface Range {
  readonly from: number;
  readonly to: number;
}

/** How many responses in a row may end without a new byte. */
const emptyTriesMax = 8;
const limitSaves = limitPerClient(16);

export async function* download(
  client: Client,
  file: FileRef,
  range: Range,
  { signal, onProgress }: DownloadOptions,
): AsyncGenerator<Uint8Array, void, undefined> {
  const size = range.to - range.from;
  const hash = size === file.size ? createHash("sha256") : undefined;
  let got = 0;
  for await (const chunk of resuming(client, file, range, signal)) {
    got += chunk.length;
    hash?.update(chunk);
    if (got > size || (got === size && hash && hash.digest("hex") !== file.hash)) {
      throw new SkeinError("payload_differs", `${file.name} was corrupted in transit.`, {
        hint: "Retry the read. If it fails again, store the file again.",
      });
    }
    onProgress?.(file, got);
    yield chunk;
  }
}

/**
 * Downloads the small files among these in shared requests, and returns their bytes by hash. This is only an
 * optimization. A file that is missing from the result must be downloaded individually, which also reports its error.
 */
export async function downloadTogether(
  client: Client,
  files: readonly FileRef[],
  { signal, onProgress, downloads }: DownloadOptions & { readonly downloads?: SmallDownloads },
): Promise<ReadonlyMap<string, Uint8Array | undefined>> {
  const small = files.filter(({ size }) => size <= limits.blobBytesAbove);
  const [first, second] = small;
  if (!first || !(second ?? downloads)) return new Map();
  onProgress?.(first, 0);
  const requests = downloads ?? smallDownloads(client, signal);
  const fetch = async ({ hash, size }: FileRef) =>
    [hash, (await requests.add(hash, size))?.get(hash)] as const;
  const found = await Promise.all(small.map(fetch));
  signal?.throwIfAborted();
  return new Map(found);
}

export function saveInTurn(client: Client, ...what: Parameters<typeof saveFile>): Promise<void> {
  return limitSaves(client, undefined, () => saveFile(...what));
}

async function* resuming(client: Client, file: FileRef, { from, to }: Range, signal?: AbortSignal) {
  let cause: unknown;
  for (let at = from, emptyTries = 0; at < to; emptyTries++) {
    if (emptyTries === emptyTriesMax) {
      const message = `The download of ${file.name} failed repeatedly at byte ${at} of ${file.size}.`;
      throw new SkeinError("unreachable", message, {
        cause,
        hint: "Check `skein status`, and retry.",
      });
    }
    if (emptyTries > 0) await pause(retryDelayMs(emptyTries - 1), signal);
    // Without a range, the master can check the hash too, and report a damaged copy.
    const part = to - at === file.size ? {} : { range: { from: at, to: to - 1 } };
    try {
      for await (const chunk of client.payloadStream(file.hash, { ...part, signal })) {
        if (chunk.length === 0) continue;
        at += chunk.length;
        emptyTries = -1;
        yield chunk;
      }
    } catch (error) {
      signal?.throwIfAborted();
      // The client has already retried a refused request, so it is not retried here.
      if (error instanceof SkeinError) throw error.code === "not_found" ? gone(file, error) : error;
      cause = error;
    }
  }
}

function gone({ name }: FileRef, cause: SkeinError): SkeinError {
  return new SkeinError("not_found", `${name} is no longer stored.`, {
    cause,
    hint: "It was freed, or its last copy was lost. Upload it again, or rerun its job.",
  });
}
