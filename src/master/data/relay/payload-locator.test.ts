import { hash } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { openPayloadStore } from "../../../payloads/payload-store.ts";
import type { OfflineBlobs } from "./offline-blobs.ts";
import { PayloadLocator } from "./payload-locator.ts";
import type { RelayParts } from "./relay-parts.ts";

test("a master keeps no damaged copy of a blob, blames its worker, and then takes another", async () => {
  const dir = mkdtempSync(join(tmpdir(), "skein-locator-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const bytes = Buffer.from("intact");
  const blob = { hash: hash("sha256", bytes), size: bytes.length };
  const copies = new Map([
    ["w1", Buffer.from("broken")],
    ["w2", bytes],
  ]);
  const payloads = await openPayloadStore({ dir });
  const blobs = {
    readers: () => [...copies.keys()].map((id) => ({ id })),
    damaged: (id: string) => copies.delete(id),
  };
  const client = async () => ({ read: async ({ id = "" }) => Readable.from([copies.get(id)]) });
  // A copy from a worker needs no other parts.
  const parts = { payloads, blobs, client } as unknown as RelayParts;
  const locator = new PayloadLocator(parts, {} as OfflineBlobs);
  const { signal } = new AbortController();

  await expect(locator.copyHere(blob, signal)).rejects.toThrow("on w1 is corrupt");
  expect([payloads.has(blob.hash), [...copies.keys()]]).toEqual([false, ["w2"]]);
  await locator.copyHere(blob, signal);
  expect(await payloads.verify(blob.hash)).toBe("intact");
});
