import { expect, test } from "vitest";
import { printOutput } from "./print-output.ts";

/** Prints a successful outcome whose log has only these records. */
async function print(value: object, records: readonly (readonly [string, string])[]) {
  const said = { stdout: "", stderr: "" };
  const cli = {
    exitCode: 0,
    io: { stdout: {}, stderr: {} },
    err: { symbols: { fail: "x" } },
    say: (text: string) => (said.stderr += text),
    writeTo: (stream: "stdout", bytes: Uint8Array) => {
      said[stream] += Buffer.from(bytes).toString();
      return true;
    },
  };
  const client = {
    logs: () => records.map(([stream, text]) => ({ stream, bytes: Buffer.from(text) })),
    tasks: async () => ({ items: [{ task: 0, inputLabel: "b.fq" }] }),
  };
  const outcome = { state: "succeeded", task: 0, attempt: 1, logBytes: 9_999, value };
  const options = { signal: new AbortController().signal, warnings: new Set<string>() };
  await printOutput(
    client as never,
    { job: "j", task: 0 },
    outcome as never,
    cli as never,
    options,
  );
  return { ...said, code: cli.exitCode };
}

test.for([
  ["is gone", []],
  ["lacks its beginning", [["stdout", "house\n"]]],
  ["was masked by a worker of 0.10.0", [["stdout", "1,***\n"]]],
] as const)("stdout that the result holds is printed if the log %s", async ([, records]) => {
  const stdout = "1,warehouse\n";
  expect(await print({ stdout }, records)).toEqual({ stdout, stderr: "", code: 0 });
});

test("stdout that only the lost log had fails the command, which names the input", async () => {
  const said = await print({ stdout: "x".repeat(4_096), stdoutBytes: 9_000 }, []);
  expect(said).toMatchObject({ stdout: "", stderr: expect.stringContaining("b.fq"), code: 1 });
});
