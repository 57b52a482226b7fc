/** Generates and checksums contents that are too large to be inline. Task bundles include this file. */
import { createHash } from "node:crypto";

/** Returns pseudorandom text of the given length, seeded by `words`. */
export function filler(words: string, length: number): string {
  const bytes = createHash("shake256", { outputLength: Math.ceil((length * 3) / 4) });
  return bytes.update(words).digest("base64").slice(0, length);
}

export function sumOf(content: string | Uint8Array): string {
  return createHash("sha256").update(content).digest("hex");
}
