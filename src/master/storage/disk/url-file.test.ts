import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { silentLog } from "../../../lib/log.ts";
import { urlSourceOf } from "./url-file.ts";

test.each(["utf8", "utf16le"] as const)("a rotated URL may be saved as %s", (encoding) => {
  const dataDir = mkdtempSync(join(tmpdir(), "skein-url-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const [url, journalUrlFile] = ["postgres://ana:second@db.test/app", join(dataDir, "url")];
  writeFileSync(journalUrlFile, `\ufeff${url}\r\n`, encoding);
  expect(urlSourceOf({ dataDir, journalUrlFile, log: silentLog })?.read()).toBe(url);
});
