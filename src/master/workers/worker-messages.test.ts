import * as fc from "fast-check";
import { expect, test } from "vitest";
import { packHashes, unpackHashes } from "../../protocol/data/hash-block.ts";
import { dataOffer } from "../../protocol/data/blob-messages.ts";
import { limits } from "../../protocol/limits.ts";
import { checkMessage, MessageError } from "../access/sockets/check-message.ts";
import { WorkerMessages } from "./worker-messages.ts";

const hash = "0123456789abcdef".repeat(4);
const hashes = packHashes([hash]);
const room = { bytes: 1, percent: 50.5 };
const have = { kind: "have", term: 1, seen: 0, hashes, sizes: [1], gone: hashes, last: true };
const fetching = [{ hash, size: 2, bytes: 1, from: ["w2"] }];
const valid = [
  have,
  { kind: "made", term: 1, seen: 0, hash, size: 1, scratch: true, n: 1 },
  { kind: "release", term: 1, hashes },
  { kind: "seek", term: 1, hash, slice: false },
  { kind: "spare", term: 1, hashes, bytes: 1 },
  { kind: "stock", term: 1, room, fetching, sentBytes: 0, receivedBytes: 0 },
];
const check = (message: object) => new WorkerMessages().check([message]);
const checkOffer = (offer: object) => checkMessage(dataOffer, offer);

test.each(valid)("`$kind` is refused if any one field is wrong", (message) => {
  expect(check(message)).toEqual([message]);
  const blocks = [new Uint8Array(33), new Uint8Array(32 * 1_001)];
  for (const field of Object.keys(message)) {
    for (const wrong of [null, -1, 0.5, Number.NaN, "../x", {}, [null], ...blocks]) {
      expect(() => check({ ...message, [field]: wrong }), field).toThrow(MessageError);
    }
  }
});

test("a list needs one size for each hash, and an offer needs a port", () => {
  expect(() => check({ ...have, sizes: [1, 2] })).toThrow("one size for each hash");
  checkOffer({ port: 7421, room });
  for (const port of [0, 65_536, "80"]) expect(() => checkOffer({ port, room })).toThrow("port");
});

test("a message keeps its bytes, and the fields of a newer version", () => {
  const message = { ...have, future: { field: 1 } };
  expect(check(message)[0]).toBe(message);
});

test("a long list of wrong values is refused at its first one", () => {
  let reads = 0;
  const counted = (value: unknown) =>
    new Proxy(Array.from({ length: 200_000 }).fill(value), {
      get: (list, key) => (key !== "length" && reads++, Reflect.get(list, key)),
    });
  const range = { job: -1, first: 0, count: 1, attempt: 1 };
  for (const message of [
    ...[-1, 0.5, 2 ** 60, "1"].map((size) => ({ ...have, sizes: counted(size) })),
    {
      kind: "report",
      n: 1,
      blocks: [{ job: 1, bytes: hashes, payloads: counted("x") }],
      returned: [],
    },
    { kind: "report", n: 1, blocks: [], returned: counted(range) },
  ]) {
    reads = 0;
    expect(() => check(message)).toThrow("too many values to say why");
    expect(reads).toBeLessThan(2 * limits.objectKeysMax);
  }
});

test("a block of hashes is their bytes, one after the other", async () => {
  const lists = fc.array(fc.uint8Array({ minLength: 32, maxLength: 32 }));
  const property = fc.property(lists, (list) => {
    const texts = list.map((bytes) => Buffer.from(bytes).toString("hex"));
    expect(unpackHashes(Buffer.concat(list))).toEqual(texts);
    expect(Buffer.from(packHashes(texts))).toEqual(Buffer.concat(list));
  });
  await fc.assert(property);
});
