import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import { folderWith } from "../files/folder.fixture.ts";
import { silentLog } from "../lib/log.ts";
import { deliverLeftBehind } from "./left-behind.ts";
import { defaultRetention } from "./logs/log-retention.ts";

test.each([
  ["is removed", "logs/old", false],
  ["stays if it has crashed during a command", "slots/1-0123456789abcdef/a1/out/a.gz", true],
  ["stays if it keeps the files of a command", "kept/job-0-1/out/a.gz", true],
])("the unused folder of another worker %s", async (_, name, stays) => {
  const at = await folderWith({ [`w1/${name}`]: "" });
  await deliverLeftBehind({
    workersDir: at(),
    own: "w2",
    log: silentLog,
    retentionClock: { wall: () => Date.now() + 2 * defaultRetention.keepMs },
    start: undefined,
  });
  expect(existsSync(at(`w1/${name.replace("slots", "kept")}`))).toBe(stays);
});
