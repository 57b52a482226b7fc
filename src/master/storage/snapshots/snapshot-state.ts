// Converts between the state and a snapshot's bytes, which are the output of core/snapshot.ts as MessagePack.

import { createDigestMemory, digest, touchAll } from "../../../core/digest.ts";
import { decodeState, encodeState, type Plain } from "../../../core/snapshot.ts";
import type { State } from "../../../core/state.ts";
import { ExactDecoder, ExactEncoder } from "../../../lib/msgpack.ts";
import { roomFor, type Snapshot } from "./snapshots.ts";

export function encodeSnapshot(state: State): Uint8Array {
  const encoder = new ExactEncoder({ maxDepth: 64, initialBufferSize: roomFor(state.bytes) });
  return encoder.encodeSharedRef(encodeState(state));
}

export function decodeWhole(bytes: Uint8Array): State {
  return decodeState(new ExactDecoder().decode(bytes) as Plain);
}

/** Throws when the state does not have the digest that the snapshot was made with. */
export function decodeSnapshot(snapshot: Pick<Snapshot, "bytes" | "digest" | "index">): State {
  const state = decodeWhole(snapshot.bytes);
  const own = digest(state, createDigestMemory());
  if (own !== snapshot.digest || state.index !== snapshot.index) {
    throw new Error(
      `the snapshot at ${snapshot.index} has digest ${own}, but its header records ${snapshot.digest}`,
    );
  }
  touchAll(state);
  return state;
}
