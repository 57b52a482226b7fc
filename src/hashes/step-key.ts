// Derives idempotency keys. Users give them to other systems, so the same arguments must give the same key in every
// later version.

import { hash } from "node:crypto";

/** What all keys of one task are derived from. */
export interface KeySource {
  readonly seed: string;
  /** The task's number in the job that had the seed first. */
  readonly task: number;
  /** The generation of each name whose generation is not 0. */
  readonly renewed?: readonly (readonly [name: string, generation: number])[] | undefined;
}

/** Returns a UUID of version 8, which RFC 9562 reserves for custom schemes. */
export function stepKey({ seed, task, renewed }: KeySource, name: string): string {
  const generation = renewed?.find(([one]) => one === name)?.[1] ?? 0;
  const bytes = hash("sha256", JSON.stringify([seed, task, name, generation]), "buffer");
  bytes.writeUInt8((bytes.readUInt8(6) & 0x0f) | 0x80, 6);
  bytes.writeUInt8((bytes.readUInt8(8) & 0x3f) | 0x80, 8);
  const part = (from: number, to: number) => bytes.toString("hex", from, to);
  return `${part(0, 4)}-${part(4, 6)}-${part(6, 8)}-${part(8, 10)}-${part(10, 16)}`;
}
