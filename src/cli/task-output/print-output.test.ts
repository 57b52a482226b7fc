import { expect, test } from "vitest";
import type { Client } from "../../client/index.ts";
import { reuseWarningMark } from "../../protocol/compute/cache.ts";
import type { Outcome } from "../../sdk/results/outcomes.ts";
import { fakeIo } from "../fakes.fixture.ts";
import { Cli } from "../invocation/cli.ts";
import { printOutput } from "./print-output.ts";

test("a warning about the cache is printed once, although every worker logs it", async () => {
  const lines = [`${reuseWarningMark}that are doubtful.\n`, "note\n"];
  const client = {
    async *logs() {
      for (const line of lines) yield { stream: "stderr", bytes: Buffer.from(line) };
    },
  } as unknown as Client;
  const logBytes = lines.join("").length;
  const outcome = { state: "succeeded", attempt: 1, logBytes, value: { stdout: "" } };
  const io = fakeIo();
  const cli = new Cli(io, { debug: false, noColor: true, ascii: false });
  const options = { signal: io.signal, warnings: new Set<string>() };
  for (const task of [0, 1, 2])
    await printOutput(client, { job: "job", task }, outcome as Outcome<unknown>, cli, options);
  expect(io.text.stderr).toBe(`${lines[0]}note\nnote\nnote\n`);
});
