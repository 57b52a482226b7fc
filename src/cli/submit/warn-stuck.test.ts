import { expect, onTestFinished, test, vi } from "vitest";
import type { Client } from "../../client/index.ts";
import { fakeIo } from "../fakes.fixture.ts";
import { Cli } from "../invocation/cli.ts";
import { warnIfStuckLater } from "./warn-stuck.ts";

test("without a terminal, only a job that is still stuck gets a warning", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const io = fakeIo();
  const cli = new Cli(io, { debug: false, noColor: true, ascii: true });
  const why = async (job: string) => ({ stuck: job !== "queued", verdict: job });
  const watch = (job: string) => warnIfStuckLater({ why } as unknown as Client, job, cli);
  watch("stuck");
  watch("queued");
  watch("ended")?.[Symbol.dispose]();
  await vi.runAllTimersAsync();
  expect(io.text.stderr).toMatch(/^\S+ The job is waiting: stuck\n$/);
});
