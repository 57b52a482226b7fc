import { expect, test } from "vitest";
import { Cli } from "../invocation/cli.ts";
import type { Io } from "../process/io.ts";
import { appOutput } from "./app-output.ts";

function world({ json = false, hasRoom = true }) {
  const written: string[] = [];
  const warnings: string[] = [];
  let drain = () => {};
  const sink = (name: string) => ({
    write: (bytes: Uint8Array) => (written.push(`${name} ${bytes.length}`), hasRoom),
    drained: () => new Promise<void>((resolve) => (drain = resolve)),
  });
  // The output uses only the environment and the two streams.
  const io = { env: {}, stdout: sink("stdout"), stderr: sink("stderr") } as unknown as Io;
  const cli = new Cli(io, { noColor: true, ascii: false, debug: false });
  const write = appOutput(cli, { json, warn: (text) => warnings.push(text) });
  return { write, written, warnings, drain: () => drain() };
}

test.each([
  [false, ["stdout 1", "stderr 2"]],
  [true, ["stderr 1", "stderr 2"]],
])("with json %s, an app's output goes to %j", (json, expected) => {
  const { write, written } = world({ json });
  write("stdout", Buffer.alloc(1));
  write("stderr", Buffer.alloc(2));
  expect(written).toEqual(expected);
});

test("output that nobody reads is dropped instead of buffered, and a warning says how much", async () => {
  const { write, written, warnings, drain } = world({ hasRoom: false });
  const mib = Buffer.alloc(1_048_576);
  for (let i = 0; i < 20; i++) write("stdout", mib);
  expect(written).toHaveLength(17);
  drain();
  await expect.poll(() => warnings).toEqual([expect.stringMatching(/^dropped 3(\.0)? MiB/)]);
  write("stdout", mib);
  expect(written).toHaveLength(18);
});
