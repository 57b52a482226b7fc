// Format 2 of a batch writes the entries that every small job needs as arrays instead of maps, which takes a
// fifth of the bytes and of the time. Later versions of them stay maps, so a new field needs a new version.
// A tag is never used again.

import type { Entry, RequestKey } from "../../../core/entry.ts";

type PackedKey = null | [key: string, fingerprint: string] | [client: string, string, n: number];

export function pack(entry: Entry): unknown {
  if (entry.v !== 1) return entry;
  // oxlint-disable-next-line typescript/switch-exhaustiveness-check -- all others stay as they are
  switch (entry.kind) {
    case "jobAdded": {
      const { job, id, of, labels, key, delayMs, rare, waitsFor, pairedWith } = entry;
      const packed = [1, job, id, of, labels, packKey(key), delayMs, rare, waitsFor, pairedWith];
      if (entry.callerId) packed.push(entry.callerId);
      return packed;
    }
    case "partAdded":
      return [2, entry.job, entry.part, entry.count, entry.bytes, entry.sum, entry.payloads];
    case "jobClosed":
      return [3, entry.job];
    case "woken":
      return [4, entry.job, entry.first, entry.count];
    case "assigned":
      return [5, entry.job, entry.first, entry.count, entry.attempt, entry.worker];
    case "outcomes":
      return entry.payloads ? entry : [6, entry.job, entry.worker, entry.block];
    case "reported":
      return [7, entry.worker, entry.n];
    case "retired":
      return [8, entry.job];
    default:
      return entry;
  }
}

function packKey(key: RequestKey | null): PackedKey {
  if (key === null) return null;
  return key.kind === "user" ? [key.key, key.fingerprint] : [key.client, key.fingerprint, key.n];
}

/** The reverse of `pack`. An unknown tag gives an entry that no master can read. */
export function unpack(item: unknown): unknown {
  if (!Array.isArray(item)) return item;
  const [tag, job, a, b, c, d, e, rare, waitsFor, pairedWith, callerId = ""] = item as unknown[];
  switch (tag) {
    case 1: {
      const key = unpackKey(d as PackedKey); // `packKey` wrote it
      const own = { labels: c, key, delayMs: e, rare, waitsFor, pairedWith, callerId };
      return Object.assign({ kind: "jobAdded", v: 1, job, id: a, of: b }, own);
    }
    case 2:
      return { kind: "partAdded", v: 1, job, part: a, count: b, bytes: c, sum: d, payloads: e };
    case 3:
      return { kind: "jobClosed", v: 1, job };
    case 4:
      return { kind: "woken", v: 1, job, first: a, count: b };
    case 5:
      return { kind: "assigned", v: 1, job, first: a, count: b, attempt: c, worker: d };
    case 6:
      return { kind: "outcomes", v: 1, job, worker: a, block: b };
    case 7:
      return { kind: "reported", v: 1, worker: job, n: a };
    case 8:
      return { kind: "retired", v: 1, job };
    default:
      return { kind: `tag ${String(tag)}`, v: 1 };
  }
}

function unpackKey(packed: PackedKey): RequestKey | null {
  if (packed === null) return null;
  const [name, fingerprint, n] = packed;
  if (n === undefined) return { kind: "user", key: name, fingerprint };
  return { kind: "client", client: name, n, fingerprint };
}
