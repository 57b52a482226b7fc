import { expect, test } from "vitest";
import { headerOf, opPut, txn, txnAnswer } from "./messages.ts";
import { bytesField, messageField, numberField } from "./protobuf.fixture.ts";

const answerWith = (...pair: readonly Buffer[]) =>
  messageField(3, messageField(1, messageField(2, ...pair)));

test("an id keeps all of its 64 bits", () => {
  const header = messageField(1, numberField(1, 2n ** 64n - 1n), numberField(3, 2 ** 40));
  expect(headerOf(header)).toEqual({ clusterId: "f".repeat(16), memberId: "0", revision: 2 ** 40 });
});

test("a key that is given as a string is sent as UTF-8", () => {
  const put = messageField(2, bytesField(1, "/größe"), bytesField(2, "YQ=="));
  expect(txn({ success: [opPut("/größe", "YQ==")] })).toEqual(messageField(2, put));
});

test("a key without a value has an empty one, and unknown fields are skipped", () => {
  const { ranges } = txnAnswer(answerWith(bytesField(1, "a"), numberField(99, 1)));
  expect(ranges).toEqual([{ values: [{ key: Buffer.from("a"), value: Buffer.alloc(0) }] }]);
});

test("a truncated response throws", () => {
  const answer = answerWith(bytesField(1, "key"), bytesField(5, "value"));
  for (let end = 1; end < answer.length; end++)
    expect(() => txnAnswer(answer.subarray(0, end))).toThrow(RangeError);
});
