// Uploads and downloads stored payloads.

import type { Caller, CallOptions } from "./calls.ts";
import { pathOf } from "./paths.ts";

const bytesType = { "content-type": "application/octet-stream" };
const silenceMs = 15_000;

export interface PayloadClient {
  /** Stores bytes under their SHA-256 (64 lower-case hex digits). */
  putPayload(hash: string, bytes: Uint8Array, options?: CallOptions): Promise<void>;
  /** Downloads a payload or a range of it. */
  payload(
    hash: string,
    options?: CallOptions & { readonly range?: { readonly from: number; readonly to?: number } },
  ): Promise<Uint8Array>;
}

export function payloadCalls(caller: Caller) {
  return {
    putPayload: (hash, bytes, options = {}) =>
      caller.call(
        {
          method: "PUT",
          path: pathOf("putPayload", { hash }),
          headers: bytesType,
          body: bytes,
          // Allow for an upload speed of 1 MB/s, on top of the usual timeout.
          silenceMs: silenceMs + bytes.length / 1_000,
        },
        options,
        async (response) => void (await response.text()),
      ),
    payload: (hash, options = {}) => {
      const { range } = options;
      const headers = range ? { range: `bytes=${range.from}-${range.to ?? ""}` } : {};
      return caller.call(
        { method: "GET", path: pathOf("payload", { hash }), headers },
        options,
        (response) => response.bytes(),
      );
    },
  } satisfies PayloadClient;
}
