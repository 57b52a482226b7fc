// Chooses the file from which the process of the past starts. The build packs its 300 modules into one file,
// which loads in a fifth of the time. Every first answer waits for that.

import { statSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { runnableFile } from "../../lib/thread.ts";

const packed = "../past-main.cjs";
const layers = ["lib", "protocol", "core", "journal", "autoscaler", "master"];

export function processFile(): string {
  const packedAt = writtenAt(packed);
  // In a checkout, `npm run dev` compiles without packing. An installed package has no such files.
  const compiledAt = layers.map((layer) => writtenAt(`../../${layer}/tsconfig.tsbuildinfo`));
  if (packedAt > Math.max(...compiledAt)) return fileURLToPath(new URL(packed, import.meta.url));
  return runnableFile(new URL("../past-main.ts", import.meta.url));
}

/** A missing file is older than all others. */
function writtenAt(path: string): number {
  return statSync(new URL(path, import.meta.url), { throwIfNoEntry: false })?.mtimeMs ?? -Infinity;
}
