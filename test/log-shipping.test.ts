// A worker's shipper and a master's segments together, because each relies on how the other treats repeated bytes.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { systemClock } from "../src/lib/clock.ts";
import { silentLog } from "../src/lib/log.ts";
import { LogSegments } from "../src/master/storage/logs/log-segments.ts";
import { limits } from "../src/protocol/limits.ts";
import { LogRecordReader } from "../src/protocol/log-record.ts";
import { AttemptLogs } from "../src/worker/logs/attempt-logs.ts";
import { LogShipper } from "../src/worker/logs/log-shipper.ts";

const job = "0123456789abcdef";
const long = `${"x".repeat(limits.logShortBytesMax)}\n`;

test.each(["the same worker", "the next worker"])(
  "a log that has grown long before its beginning was pushed arrives whole when %s finds it by a scan",
  async (finder) => {
    const dataDir = mkdtempSync(join(tmpdir(), "skein-shipping-"));
    const master = new LogSegments(join(dataDir, "master"), 1 << 20);
    let logs = new AttemptLogs({ dataDir, log: silentLog });
    onTestFinished(async () => {
      await logs.close();
      master.close();
      rmSync(dataDir, { recursive: true, force: true });
    });
    const print = (task: number, text: string) => {
      logs.append(job, task, 1, { stream: "stdout", bytes: Buffer.from(text) });
      return logs.flushed();
    };
    // No shipper hears of this output, as when its backlog is full.
    await print(0, "begun\n");
    await print(0, long);
    logs.ended(job, 0, 1);
    if (finder === "the next worker") {
      await logs.close();
      logs = new AttemptLogs({ dataDir, log: silentLog });
    }
    const shipper = new LogShipper({
      dataDir,
      workerId: "w1",
      logs,
      clock: systemClock,
      log: silentLog,
      masters: () => ["m1"],
      push: {
        async push(_url, body) {
          master.add(body, Date.now());
          // Short logs never run out.
          await print(1, "more\n");
          return { kind: "stored", afterMs: 0 };
        },
      },
    });
    onTestFinished(() => shipper.close(0));
    await shipper.start();
    const text = () => {
      const { bytes = new Uint8Array(0) } =
        master.read({ job, task: 0, attempt: 1, from: 0 }) ?? {};
      const records = [...new LogRecordReader().push(bytes)];
      return Buffer.concat(records.map((record) => record.bytes)).toString();
    };
    await expect.poll(text, { interval: 20 }).toBe(`begun\n${long}`);
  },
);
