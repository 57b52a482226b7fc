// Encodes a batch's entries as one MessagePack array. Opaque values (inputs, outcome blocks) are single byte
// strings, so the overhead hardly depends on the number of tasks. The leader applies an entry before it is
// encoded, so a replay must decode exactly that entry (J9).

import type { Entry } from "../../../core/entry.ts";
import { ExactDecoder, ExactEncoder } from "../../../lib/msgpack.ts";

/** The version of this encoding, in every batch's header. */
export const entriesFormat = 1;

// An undefined field would otherwise come back as null.
const encoder = new ExactEncoder({ ignoreUndefined: true });

/** The result is only valid until the next call. `encodeBatch` copies it. */
export function encodeEntries(entries: readonly Entry[]): Uint8Array {
  return encoder.encodeSharedRef(entries);
}

/** Byte fields in the result are views of `bytes`. Throws on an unknown format. */
export function decodeEntries(bytes: Uint8Array, format: number): readonly Entry[] {
  if (format !== entriesFormat) {
    throw new Error(
      `entries of format ${format} are unknown here (this master knows ${entriesFormat})`,
    );
  }
  return new ExactDecoder().decode(bytes) as readonly Entry[];
}
