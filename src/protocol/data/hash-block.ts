// A list of hashes as one block of bytes, which is half the size of their text and one value to decode.

export const hashBytes = 32;
/** The most hashes in one block, so that no message stops the leader's loop for long. */
export const blockHashesMax = 1_000;

const digits = "0123456789abcdef";

export function packHashes(hashes: readonly string[]): Uint8Array {
  const block = new Uint8Array(hashes.length * hashBytes);
  let at = 0;
  for (const hash of hashes) {
    for (let i = 0; i < 2 * hashBytes; i += 2) {
      block[at++] = (valueOf(hash.charCodeAt(i)) << 4) | valueOf(hash.charCodeAt(i + 1));
    }
  }
  return block;
}

const valueOf = (digit: number): number => (digit & 15) + 9 * (digit >> 6);

/** Each hash is decoded separately. A slice of one long string would keep the entire string in memory. */
export function unpackHashes(block: Uint8Array): string[] {
  const hashes: string[] = [];
  const text = Array.from({ length: 2 * hashBytes }, () => 0);
  for (let at = 0; at < block.length; at += hashBytes) {
    for (let i = 0; i < hashBytes; i++) {
      const byte = block[at + i] ?? 0;
      text[2 * i] = digits.charCodeAt(byte >> 4);
      text[2 * i + 1] = digits.charCodeAt(byte & 15);
    }
    hashes.push(String.fromCharCode(...text));
  }
  return hashes;
}

export function isHashBlock(value: unknown): value is Uint8Array {
  if (!(value instanceof Uint8Array)) return false;
  return value.length % hashBytes === 0 && value.length <= blockHashesMax * hashBytes;
}

/** Splits a list into pieces that each fit in one message. */
export function* inBlocks<Item>(items: readonly Item[]): Generator<readonly Item[]> {
  for (let at = 0; at < items.length; at += blockHashesMax) {
    yield items.slice(at, at + blockHashesMax);
  }
}
