// Builds a command's stdin file by streaming stored payloads into it, one after another.

import { createHash } from "node:crypto";
import { open } from "node:fs/promises";
import { SkeinError } from "../../protocol/errors.ts";
import type { StdinPiece } from "../../protocol/model.ts";
import type { MasterHttp } from "./master-http.ts";

export async function fetchPieces(
  http: Pick<MasterHttp, "request">,
  pieces: readonly StdinPiece[],
  file: string,
  signal: AbortSignal,
): Promise<void> {
  await using handle = await open(file, "w");
  let start = 0;
  for (const { hash, size } of pieces) {
    // A retry overwrites the bytes of an interrupted download.
    const from = start;
    const path = `/v1/payloads/${hash}`;
    const answer = await http.request({ method: "GET", path, signal }, async (body) => {
      const sum = createHash("sha256");
      let at = from;
      for await (const chunk of body as AsyncIterable<Uint8Array>) {
        sum.update(chunk);
        await handle.write(chunk, 0, chunk.length, at);
        at += chunk.length;
      }
      if (sum.digest("hex") !== hash) throw new Error(`payload ${hash} came with another hash`);
    });
    if (answer.kind !== "ok") {
      const message = `A part of the command's stdin is not stored: ${answer.message}`;
      throw new SkeinError("payload_missing", message);
    }
    start += size;
  }
}
