// The mixes of versions that steps.test.ts leaves out.

import { join } from "node:path";
import { expect, test } from "vitest";
import { version as today } from "../../src/lib/version.ts";
import * as records from "../../src/protocol/log-record.ts";
import { expectFlowToFinish, type Mix } from "./mixed-steps.ts";
import { installRelease } from "./releases.ts";

test("a released reader skips the names of steps and emitted values, and keeps its offsets", async () => {
  using installed = installRelease("0.7.0");
  // Clients and masters have had this parser since 0.1.0.
  const released: typeof records = await import(
    join(installed.folder, "dist/protocol/log-record.js")
  );
  const bytes = Buffer.from("line\n");
  const log = Buffer.concat([
    records.encodeLogTime(5, "charge"),
    ...records.encodeLogEmitted(6, Buffer.from("charge\n1")),
    records.encodeLogRecord("stdout", bytes),
  ]);
  expect(new released.LogRecordReader().push(log)).toEqual([
    { stream: "stdout", bytes, at: 6, end: log.length, missing: false },
  ]);
});

const mixes: Mix[] = [
  ...(["0.7.0", "0.8.0", "0.9.0"] as const).map((old) => ({
    old,
    master: today,
    first: today,
    second: old,
  })),
  ...(["0.7.0", "0.8.0", "0.9.0", "0.10.0"] as const).flatMap((old) => [
    { old, master: old, first: old, second: today },
    { old, master: today, first: old, second: old },
    { old, master: today, first: old, second: today },
    { old, master: old, first: today, second: today },
  ]),
];

test.for(mixes)(
  "under a master of $master, a flow that a worker of $first suspends is finished by one of $second",
  (mix) => expectFlowToFinish(mix),
);
