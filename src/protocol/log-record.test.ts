import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  encodeLogRecord,
  encodeLogUnmasked,
  LogRecordReader,
  unmaskedEraser,
} from "./log-record.ts";

const record = fc.record({
  stream: fc.constantFrom("stdout" as const, "stderr" as const),
  bytes: fc.uint8Array({ maxLength: 300 }),
});

describe("log records", () => {
  it("lose their unmasked bytes and nothing else, whatever the size of the chunks", () => {
    const [secret, stars] = [
      encodeLogUnmasked(7, Buffer.from("warehouse")),
      encodeLogRecord("stdout", Buffer.from("***")),
    ];
    // Printed bytes may look like such a record.
    const logOf = (mark: Uint8Array) =>
      Buffer.concat([mark, stars, encodeLogRecord("stdout", secret), stars, mark, stars]);
    const log = logOf(secret);
    for (let size = 1; size <= log.length; size++) {
      const [erase, chunks] = [unmaskedEraser(), [] as Uint8Array[]];
      for (let at = 0; at < log.length; at += size) chunks.push(erase(log.subarray(at, at + size)));
      expect(Buffer.concat(chunks)).toEqual(logOf(secret.slice().fill(0, 13)));
    }
  });

  it("come back however they are cut", async () => {
    await fc.assert(
      fc.property(
        fc.array(record, { maxLength: 10 }),
        fc.integer({ min: 1, max: 50 }),
        (records, step) => {
          const bytes = Uint8Array.from(
            records.flatMap(({ stream, bytes: text }) => [...encodeLogRecord(stream, text)]),
          );
          const reader = new LogRecordReader();
          const found = [];
          for (let from = 0; from < bytes.length; from += step) {
            found.push(...reader.push(bytes.slice(from, from + step)));
          }
          expect(found.map(({ stream, bytes: text }) => ({ stream, bytes: text.slice() }))).toEqual(
            records,
          );
        },
      ),
    );
  });
});
