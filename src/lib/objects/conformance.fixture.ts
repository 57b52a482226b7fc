// The conformance suite for the contract in object-store.ts.

import { randomBytes } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import type { GetOptions, ObjectBody, ObjectStore } from "./object-store.ts";

export const mib = 2 ** 20;

/** The chunks have an odd size, so that their boundaries never align with those of an upload's parts. */
export function bodyOf(bytes: Uint8Array): ObjectBody {
  const step = 99_991;
  const length = Math.ceil(bytes.length / step);
  const chunks = Array.from({ length }, (_, i) => bytes.subarray(i * step, (i + 1) * step));
  return { size: bytes.length, chunks };
}

export async function read(store: ObjectStore, key: string, options?: GetOptions) {
  const chunks = await store.get(key, options);
  return chunks && buffer(chunks);
}

export async function listed(store: ObjectStore, prefix = ""): Promise<string[]> {
  const lines: string[] = [];
  for await (const { key, size } of store.list(prefix)) lines.push(`${key} ${size}`);
  return lines.toSorted();
}

/** `open` returns an empty store. */
export function objectStoreCases(open: () => ObjectStore | Promise<ObjectStore>): void {
  for (const [name, run] of Object.entries(cases)) test(name, async () => run(await open()));
}

const abc = bodyOf(Buffer.from("abc"));

const cases: Record<string, (store: ObjectStore) => Promise<void>> = {
  async "an object of any size comes back as it was put"(store) {
    for (const size of [0, 1, mib, 16 * mib + 1]) {
      const bytes = randomBytes(size);
      await store.put(`j/${size}-a`, bodyOf(bytes));
      expect((await read(store, `j/${size}-a`))?.equals(bytes)).toBe(true);
      expect(await listed(store, `j/${size}-`)).toEqual([`j/${size}-a ${size}`]);
    }
  },
  async "a range has exactly its bytes"(store) {
    const bytes = randomBytes(2 * mib + 5);
    await store.put("j/a", bodyOf(bytes));
    const edges = [0, 1, mib, mib + 1, bytes.length];
    for (const start of edges.slice(0, -1)) {
      for (const end of edges.filter((edge) => edge >= start)) {
        const got = await read(store, "j/a", { range: { start, end } });
        expect(got?.equals(bytes.subarray(start, end)), `${start} to ${end}`).toBe(true);
      }
    }
  },
  async "a deleted object is missing, and deleting it again is no error"(store) {
    for (const key of ["j/a", "j/ab"]) await store.put(key, abc);
    for (const keys of [["j/a", "j/never"], ["j/a"], []]) await store.delete(keys);
    expect(await store.get("j/a")).toBeUndefined();
    expect(await store.get("j/a", { range: { start: 1, end: 2 } })).toBeUndefined();
    expect(await listed(store)).toEqual(["j/ab 3"]);
  },
  async "a prefix is taken literally"(store) {
    for (const key of ["j_1/a", "j_1/b/c", "jx1/a", "j_10/a"]) await store.put(key, abc);
    expect(await listed(store, "j_1/")).toEqual(["j_1/a 3", "j_1/b/c 3"]);
    expect(await listed(store, "k/")).toEqual([]);
  },
  async "a listing of more than a thousand objects has each once"(store) {
    const keys = Array.from({ length: 1_010 }, (_, i) => `j/${1_000 + i}`);
    for (let at = 0; at < keys.length; at += 10) {
      await Promise.all(keys.slice(at, at + 10).map((key) => store.put(key, bodyOf(Buffer.of()))));
    }
    expect(await listed(store, "j/")).toEqual(keys.map((key) => `${key} 0`));
  },
  async "a body that is too short, too long or fails at its end is refused, and its remains can be deleted"(
    store,
  ) {
    function* failing() {
      yield Buffer.from("abc");
      throw new Error("the hash is wrong");
    }
    await expect(store.put("j/a", { ...abc, size: 4 })).rejects.toThrow();
    await expect(store.put("j/b", { ...abc, size: 2 })).rejects.toThrow();
    await expect(store.put("j/c", { size: 3, chunks: failing() })).rejects.toThrow("hash is wrong");
    await store.delete(["j/a", "j/b", "j/c"]);
    expect(await listed(store)).toEqual([]);
  },
  async "an aborted put fails"(store) {
    await expect(store.put("j/a", abc, AbortSignal.abort())).rejects.toThrow();
    expect(await store.get("j/a")).toBeUndefined();
  },
};
