// A disk that has been fast hangs or fails in the very commit for which the main thread sleeps.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { syncCounter } from "../../src/journal/conformance/sync-count.ts";
import { runnableFile } from "../../src/lib/thread.ts";
import { setWhims, whimsEnv, whimsLibrary } from "../chaos/whims.ts";
import { skipBecause } from "../tools/skips.ts";

const folder = mkdtempSync(join(tmpdir(), "skein-sudden-"));
afterAll(() => rmSync(folder, { recursive: true }));

async function startCalm(name: string, env: NodeJS.ProcessEnv) {
  const url = new URL("../../src/journal/sqlite/calm-child.fixture.ts", import.meta.url);
  const child = spawn(process.execPath, [runnableFile(url), join(folder, name)], { env });
  const exited = once(child, "exit");
  onTestFinished(async () => {
    child.kill("SIGKILL");
    await exited;
  });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  expect((await lines.next()).value).toBe("calm");
  const ask = async (line: string) => {
    child.stdin.write(`${line}\n`);
    return String((await lines.next()).value);
  };
  return { pid: child.pid ?? 0, ask };
}

test.skipIf(whimsLibrary() === undefined)(
  "timers and reads go on while an fsync hangs, and the append is unknown (J8; skipped without cc)",
  async () => {
    const { pid, ask } = await startCalm("hangs.db", whimsEnv(folder));
    setWhims(folder, pid, { syncMs: 3_600_000 });
    expect(await ask("expire")).toBe("unknown read");
  },
);

const counter =
  syncCounter(folder, ["preload"]) ?? skipBecause("cc cannot build the fsync counter");
test.skipIf(!counter)("a failed fsync stops the journal (J5; skipped without cc)", async () => {
  if (!counter) return;
  await startCalm("counts.db", counter.wrap("", []).env);
  const { ask } = await startCalm("fails.db", counter.wrap("", [], counter.count()).env);
  expect(await ask("go")).toBe("fsync_failed fsync_failed");
});
