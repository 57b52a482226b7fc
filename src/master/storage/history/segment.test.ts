import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { headerBytes, plainName, readSegment, recordHeader, seal } from "./segment.ts";

test.each([100, 2 ** 20, 2 ** 20 + 1, 3_000_000])(
  "a sealed segment of %i bytes reads back whole, without a torn end",
  async (bytes) => {
    const dir = mkdtempSync(join(tmpdir(), "skein-segment-"));
    onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
    const file = join(dir, plainName(1));
    for (const batch of [randomBytes(bytes - headerBytes), Buffer.alloc(bytes - headerBytes)]) {
      const header = recordHeader({ index: 1, wall: 5, bytes: batch });
      writeFileSync(file, Buffer.concat([header, batch, Buffer.from("torn")]));
      const span = { first: 1, last: 1, wallMin: 5, wallMax: 5 };
      const sealed = await seal(dir, { file, sealed: false, bytes, ...span });
      expect(sealed.bytes).toBe(statSync(sealed.file).size);
      expect((await readSegment(sealed)).map((record) => batch.equals(record.bytes))).toEqual([
        true,
      ]);
    }
  },
  60_000,
);
