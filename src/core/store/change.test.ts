import { beforeEach, expect, test } from "vitest";
import { Cluster } from "../cluster.fixture.ts";
import { noBlobs } from "../data/blob-facts.ts";
import { digestOf } from "../digest.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { forgetStore, type ChangeStoreRequest, type StoreChange } from "./change.ts";

const place = "database";
let cluster: Cluster;
beforeEach(() => {
  cluster = new Cluster();
});

const ask = (change: StoreChange, more?: Partial<ChangeStoreRequest>) =>
  cluster.ask({ kind: "changeStore", term: 1, address: "s3://a", change, ...more });
const stored = (key: string) => ({ kind: "stored", place, key, size: 9 }) as const;
const listed = () => [...cluster.state.store.objects.values()].map(({ key }) => key);
const trash = () => [...cluster.state.store.trash.database.keys()];

test("nothing is recorded for an earlier term", () => {
  expect(ask(stored("j/a-1"), { term: 0 })).toMatchObject({ code: "not_leading" });
  expect(listed()).toEqual([]);
});

test("a repeated request changes nothing, and a second upload of a payload goes to the trash", () => {
  for (const key of ["j/a-1", "j/a-1", "j/a-2"]) expect(ask(stored(key))).toEqual({ ok: true });
  expect([listed(), trash()]).toEqual([["j/a-1"], ["j/a-2"]]);
  expect(cluster.state.store.bytes).toEqual({ database: 9, bucket: 0 });
});

test("no key returns from the trash, and late news about an old key spares the new one", () => {
  ask(stored("j/a-1"));
  ask({ kind: "missing", place, keys: ["j/a-1", "j/a-1"] });
  expect(ask(stored("j/a-1"))).toMatchObject({ ok: false });
  ask(stored("j/a-2"));
  ask({ kind: "missing", place, keys: ["j/a-1"] });
  ask({ kind: "discarded", place, keys: ["j/a-2"] });
  expect([listed(), trash()]).toEqual([["j/a-2"], ["j/a-1"]]);
});

test("a freed payload's object goes to the trash, unless an unrecorded result has the same bytes", () => {
  for (const key of ["j/a-1", "j/b-1"]) ask(stored(key));
  cluster.blobs = { ...noBlobs, isNeeded: (hash) => hash === "b" };
  cluster.ask({ kind: "freePayloads", hashes: ["a", "b"] });
  expect([listed(), trash()]).toEqual([["j/b-1"], ["j/a-1"]]);
});

test("the first use of a bucket records its address, and another bucket is refused", () => {
  ask({ ...stored("j/a-1"), place: "bucket" });
  const answer = ask({ kind: "marked", place: "bucket" }, { address: "s3://b" });
  expect(answer).toMatchObject({ message: "The cluster's bucket is s3://a, not s3://b." });
});

test.each<StoreChange>([
  stored("j/a-1"),
  { kind: "discarded", place, keys: ["j/a-1"] },
  { kind: "marked", place: "bucket" },
])("what was $kind is in the snapshot and the digest, and a restore forgets it", (change) => {
  ask(change);
  const encoded = encodeState(cluster.state);
  const loaded = decodeState(encoded);
  expect(loaded.store).toEqual(cluster.state.store);
  expect(digestOf(loaded)).toBe(digestOf(cluster.state));
  forgetStore(loaded);
  expect(digestOf(loaded)).not.toBe(digestOf(cluster.state));
  expect(encodeState(loaded)).toMatchObject({ bytes: 0 });
  expect(encodeState(loaded)).not.toHaveProperty("store");
});
