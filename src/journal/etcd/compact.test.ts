// Tests how a trim reports a failed compaction. The server is a fake, because a real one always compacts.

import { expect, it, onTestFinished } from "vitest";
import { systemClock } from "../../lib/clock.ts";
import { EtcdJournal } from "../etcd.ts";
import { emptyHead } from "../journal.ts";
import { clientOf, denied, etcdLike, header, healthy } from "./etcd-like.fixture.ts";
import { encodeHead, encodeId, JournalKeys } from "./keys.ts";
import { methods } from "./messages.ts";
import { bytesField, messageField, numberField } from "./protobuf.fixture.ts";

const keys = new JournalKeys("/skein/");

/** Builds a successful transaction response with one single-key range for each pair. */
function answerOf(...found: readonly (readonly [key: string, value: Uint8Array | string])[]) {
  const ranges = found.map(([key, value]) => {
    const pair = messageField(2, bytesField(1, key), bytesField(5, value));
    return messageField(3, messageField(1, header(1), pair));
  });
  return Buffer.concat([header(1), numberField(2, 1), ...ranges]);
}

it("says why a trim freed nothing, until one has", async () => {
  const head = encodeHead({ ...emptyHead, index: 3, term: 1 });
  const journalOf3 = answerOf(
    [keys.journal, encodeId("journal")],
    [keys.head, head],
    [keys.batch(1), ""],
  );
  const { port, calls } = await etcdLike((method, call) => {
    if (method === methods.status) return healthy;
    if (method !== methods.compact) return journalOf3;
    return call === 1 ? denied : header(1);
  });
  const settings = { clusterId: "7", members: 3, versions: [], quotaBytes: 1, requestBytes: 1 };
  const journal = new EtcdJournal({
    client: clientOf(port),
    clock: systemClock,
    settings: { ...settings, notes: ["A member is old."] },
    journalId: "journal",
    bytesMax: 1,
  });
  onTestFinished(() => journal[Symbol.asyncDispose]());
  expect(journal.notes).toEqual(["A member is old."]);
  await journal.trim(3);
  expect(journal.notes).toEqual([
    "A member is old.",
    "etcd failed to free the space from the last trim: " +
      "etcd rejected the request: etcdserver: permission denied (code 7). The next trim will retry.",
  ]);
  await journal.trim(3);
  expect(journal.notes).toEqual(["A member is old."]);
  expect(calls.filter((one) => one === methods.compact)).toHaveLength(2);
});
