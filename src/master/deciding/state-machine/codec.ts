// Encodes a batch's entries as one MessagePack array. Opaque values (inputs, outcome blocks) are single byte
// strings, so the overhead hardly depends on the number of tasks. The leader applies an entry before it is
// encoded, so a replay must decode exactly that entry (J9).

import { brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";
import type { Entry } from "../../../core/entry.ts";
import { ExactDecoder, ExactEncoder } from "../../../lib/msgpack.ts";
import { limits } from "../../../protocol/limits.ts";
import { pack, unpack } from "./packed-entries.ts";

/** The usual version of this encoding, which is in every batch's header. Version 2 packs entries. */
export const entriesFormat = 2;
/** Version 2, compressed. A retry copies the records of a task in one entry, which may exceed a journal's limit (Q9). */
const compressedFormat = 3;
export const compressionLevel = 12;

/** Elections and raises of the level keep the first format, so that a master of any version halts with the reason. */
function formatFor(entries: readonly Entry[]): number {
  const isAboutMasters = ({ kind }: Entry) => kind === "featureLevel" || kind === "elected";
  return entries.some(isAboutMasters) ? 1 : entriesFormat;
}

// An undefined field would otherwise come back as null.
const encoder = new ExactEncoder({ ignoreUndefined: true });

/** The result is only valid until the next call. `encodeBatch` copies it. */
export function encodeEntries(entries: readonly Entry[], format = entriesFormat): Uint8Array {
  return encoder.encodeSharedRef(format === 1 ? entries : entries.map(pack));
}

/** Encodes the entries of a batch in the format that suits them. */
export function encodeAtLevel(entries: readonly Entry[], featureLevel: number) {
  const format = formatFor(entries);
  const bytes = encodeEntries(entries, format);
  const isLongCopy =
    bytes.length > limits.batchBytesMax && entries.some(({ kind }) => kind === "stepsAdded");
  if (!isLongCopy || format === 1 || featureLevel < compressionLevel) return { format, bytes };
  // The hashes of stored values occur twice, megabytes apart.
  const params = { [constants.BROTLI_PARAM_QUALITY]: 3, [constants.BROTLI_PARAM_LGWIN]: 24 };
  return { format: compressedFormat, bytes: brotliCompressSync(bytes, { params }) };
}

/** Byte fields in the result are views of `bytes`. Throws on an unknown format. */
export function decodeEntries(bytes: Uint8Array, format: number): readonly Entry[] {
  if (format === compressedFormat) return decodeEntries(brotliDecompressSync(bytes), entriesFormat);
  if (format !== 1 && format !== entriesFormat) {
    throw new Error(`unknown entry format ${format} (this master supports ${compressedFormat})`);
  }
  // The batch's hash was verified, and `canRead` checks each entry before it is applied.
  const items = new ExactDecoder().decode(bytes) as readonly unknown[];
  return (format === 1 ? items : items.map(unpack)) as readonly Entry[];
}
