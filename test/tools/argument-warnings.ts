// Fails a test file if any of its processes warns about a call's arguments. Reading stderr would miss the warnings
// that go to a job's log or to a listener.

import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect } from "vitest";
import { warningChannelName } from "../../src/protocol/calls/warn-caller.ts";

/** Call this at the top of a file that runs the manual's programs or the examples. */
export function failOnArgumentWarnings(): void {
  const folder = mkdtempSync(join(tmpdir(), "skein-warnings-"));
  const [log, preload] = [join(folder, "log"), join(folder, "preload.cjs")];
  writeFileSync(log, "");
  writeFileSync(
    preload,
    `require("node:diagnostics_channel").subscribe("${warningChannelName}", ({ text }) =>
      require("node:fs").appendFileSync(${JSON.stringify(log)}, text + "\\n"));`,
  );
  const note = (warning: unknown) => appendFileSync(log, `${Object(warning).text}\n`);
  subscribe(warningChannelName, note);
  const before = process.env["NODE_OPTIONS"];
  process.env["NODE_OPTIONS"] = `${before ?? ""} --require ${JSON.stringify(preload)}`;
  afterAll(() => {
    unsubscribe(warningChannelName, note);
    if (before === undefined) delete process.env["NODE_OPTIONS"];
    else process.env["NODE_OPTIONS"] = before;
    const warnings = readFileSync(log, "utf8");
    rmSync(folder, { recursive: true });
    expect(warnings).toBe("");
  });
}
