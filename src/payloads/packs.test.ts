import { hash } from "node:crypto";
import { copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { mkdirSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { listPacked } from "./packs.ts";
import { openPayloadStore, type PayloadStore } from "./payload-store.ts";

const sha = (content: string) => hash("sha256", content);

function add(store: PayloadStore, contents: readonly string[]) {
  const all = contents.map((content) => Buffer.from(content));
  return store.addAll(all, { maxBytes: 100 });
}

async function contentOf(store: PayloadStore, content: string) {
  const bytes = await store.bytes(sha(content));
  return bytes && Buffer.from(bytes).toString();
}

async function storeWith(...contents: string[]) {
  const dir = mkdtempSync(join(tmpdir(), "skein-packs-"));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  const store = await openPayloadStore({ dir });
  expect(await add(store, contents)).toEqual(contents.map(sha));
  const packs = () => readdirSync(join(dir, "packs")).map((name) => join(dir, "packs", name));
  return { dir, store, packs, pack: packs()[0] ?? "", reopen: () => openPayloadStore({ dir }) };
}

test("payloads that arrive together share a file, and read like any other", async () => {
  const { dir, store, packs, reopen } = await storeWith("first", "", "second", "first");
  expect(packs()).toHaveLength(1);
  for (const each of [store, await reopen()]) {
    expect(each.usage()).toEqual({ payloads: 3, bytes: 11 });
    expect([await contentOf(each, ""), await contentOf(each, "first")]).toEqual(["", "first"]);
    const part = await each.read(sha("second"), { start: 1, end: 4 });
    expect([part?.size, part && (await text(part.stream))]).toEqual([6, "eco"]);
  }
  expect((await listPacked(dir)).get(sha("second"))).toBe(6);
});

test("a payload that is too large refuses the whole group", async () => {
  const { store } = await storeWith();
  await expect(add(store, ["a", "b".repeat(101)])).rejects.toMatchObject({ code: "too_large" });
  expect(store.usage().payloads).toBe(0);
});

test("a deleted payload's bytes leave the disk, and the pack goes with its last payload", async () => {
  const { store, pack, packs, reopen } = await storeWith("secret", "public", "other");
  const [freed, during] = await Promise.all([
    store.delete([sha("secret")]),
    contentOf(store, "public"),
  ]);
  expect([freed, during]).toEqual([6, "public"]);
  expect(readFileSync(pack, "latin1")).not.toContain("secret");
  expect([...(await reopen()).hashes()]).toEqual([sha("public"), sha("other")]);
  await store.delete([sha("public"), sha("other")]);
  expect(packs()).toEqual([]);
});

test("if a pack cannot be rewritten, the deleted bytes leave the disk at the next retry", async () => {
  const { store, pack } = await storeWith("secret", "public");
  // Like a full disk, this prevents the temporary file from being written.
  mkdirSync(`${pack}.draft`);
  await store.delete([sha("secret")]);
  await store.retryDeletions();
  expect(readFileSync(pack, "latin1")).toContain("secret");
  rmSync(`${pack}.draft`, { recursive: true });
  await store.retryDeletions();
  expect(readFileSync(pack, "latin1")).not.toContain("secret");
  expect(await contentOf(store, "public")).toBe("public");
});

test("a payload that is stored several times at once, or again while it is freed, has one copy", async () => {
  const { store, packs, reopen } = await storeWith("a", "b");
  await Promise.all([
    store.delete([sha("a")]),
    add(store, ["a", "c", "d"]),
    add(store, ["c", "d", "e"]),
    store.put(sha("d"), Buffer.from("d"), { maxBytes: 1 }),
  ]);
  expect(store.usage()).toEqual({ payloads: 5, bytes: 5 });
  for (const content of "abcde") expect(await contentOf(store, content)).toBe(content);
  await store.delete([...store.hashes()]);
  expect([packs(), (await reopen()).usage().payloads]).toEqual([[], 0]);
});

test("the temporary files and second copies that a crash has left are removed", async () => {
  const { dir, pack, packs, reopen } = await storeWith("a", "b");
  copyFileSync(pack, join(dir, "packs", "twin.pack"));
  writeFileSync(`${pack}.draft`, "half");
  expect((await reopen()).usage()).toEqual({ payloads: 2, bytes: 2 });
  expect(packs()).toHaveLength(1);
});

test("a flipped byte costs only its own payload, which can be stored again", async () => {
  const { store, pack } = await storeWith("first", "second");
  writeFileSync(pack, readFileSync(pack, "latin1").replace("second", "sEcond"), "latin1");
  expect(await store.verify(sha("second"))).toBe("damaged");
  expect([store.has(sha("second")), await contentOf(store, "first")]).toEqual([false, "first"]);
  await add(store, ["second"]);
  expect(await store.verify(sha("second"))).toBe("intact");
});

test("a truncated pack is set aside at open, and a removed one counts as missing", async () => {
  const { dir, store, pack, reopen } = await storeWith("first", "second");
  truncateSync(pack, 80);
  expect((await reopen()).usage().payloads).toBe(0);
  expect(readdirSync(join(dir, "damaged"))).toHaveLength(1);
  expect([await store.read(sha("first")), store.has(sha("first"))]).toEqual([undefined, false]);
});

test("a pack that cannot be read is set aside, and the store opens with the others", async () => {
  const { dir, reopen } = await storeWith("first", "second");
  mkdirSync(join(dir, "packs", "unreadable.pack"));
  expect((await reopen()).usage().payloads).toBe(2);
  expect(readdirSync(join(dir, "damaged"))).toHaveLength(1);
});
