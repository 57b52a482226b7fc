import { expect, it } from "vitest";
import { dataCluster, hashOf } from "./data-cluster.fixture.ts";
import { digest, renewDigestMemory } from "../digest.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { State } from "../state.ts";

const digestOf = (state: State) => digest(state, renewDigestMemory(state));

it("entries keep their versions until a blob is named", () => {
  const cluster = dataCluster();
  const newer = () => cluster.entries.filter(({ v }) => v > 1).map(({ kind }) => kind);
  const job = cluster.submit({ tasks: 2, spec: { scratch: false } });
  expect(newer()).toEqual([]);
  cluster.end(job, 0);
  expect(newer()).toEqual([]);
  expect(JSON.stringify(encodeState(cluster.state))).not.toMatch(/"(data|copies\w*|nameTimers)"/);
  cluster.end(job, 1, { makes: 1 });
  expect(newer()).toEqual(["outcomes"]);
});

it("only the results of a scratch job have one copy, until something lasting uses them", () => {
  const cluster = dataCluster();
  const copies = () => [1, 2, 3, 4].map((blob) => cluster.useOf(blob)?.copies);
  cluster.end(cluster.read([[1]], { scratch: true }), 0, { files: [1, 2, 3, 4] });
  expect(copies()).toEqual([2, 1, 1, 1]);
  cluster.read([[2]], { scratch: true });
  cluster.read([[3]]);
  cluster.keep("best", [4]);
  expect(copies()).toEqual([2, 1, 2, 2]);
  expect(cluster.effects).toContainEqual({ kind: "blobsUsed", hashes: [hashOf(4)] });
});

it("what the masters keep stays with them, and a blob that becomes a bundle goes to them", () => {
  const cluster = dataCluster();
  cluster.keep("old", [1], { blobs: [] });
  cluster.read([[1, 2]]);
  expect([cluster.useOf(1)?.copies, cluster.useOf(2)?.copies]).toEqual([undefined, 2]);
  cluster.submit({ spec: { code: { kind: "function", bundle: hashOf(2) } } });
  expect([cluster.useOf(2)?.copies, cluster.state.copiesWanted]).toEqual([undefined, 0]);
});

it.each([
  ['"copies":2', '"copies":1'],
  ['"by":"ana"', '"by":"bob"'],
  ['"times":1', '"times":2'],
  ['"namesBlobs":true', '"namesBlobs":false'],
])("the digest survives a snapshot, and notices if %s becomes %s", (from, to) => {
  const cluster = dataCluster();
  cluster.keep("genome", [1]);
  cluster.end(cluster.read([[1]]), 0, { lacks: 1 });
  const text = JSON.stringify(encodeState(cluster.state));
  const loaded = (json: string) => digestOf(decodeState(JSON.parse(json) as never)); // only columns are lost
  expect(loaded(text)).toBe(digestOf(cluster.state));
  expect(loaded(text.replace(from, to))).not.toBe(digestOf(cluster.state));
});
