// Plain data, which is what a snapshot holds. Maps become arrays of pairs, and typed arrays become bytes.

import { bytesOf } from "./arrays.ts";

export type Plain =
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | readonly Plain[]
  | { readonly [name: string]: Plain };

export type Loose = Record<string, unknown>;

export function plain(value: unknown): Plain {
  if (value === null || typeof value !== "object") return scalar(value);
  if (ArrayBuffer.isView(value)) return bytesOf(value);
  if (value instanceof Map) return [...value].map(([key, item]) => [plain(key), plain(item)]);
  if (value instanceof Set) return [...value].map(plain);
  if (Array.isArray(value)) return value.map(plain);
  const result: Record<string, Plain> = {};
  for (const [name, item] of Object.entries(value)) result[name] = plain(item);
  return result;
}

function scalar(value: unknown): null | boolean | number | string {
  if (typeof value === "number" || typeof value === "string" || typeof value === "boolean")
    return value;
  return null;
}

/** Reads what was a map. */
export function pairs<K, V>(value: unknown): [K, V][] {
  return value as [K, V][];
}
