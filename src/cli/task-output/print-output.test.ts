import { expect, test } from "vitest";
import { SkeinError } from "../../protocol/errors.ts";
import { printOutput } from "./print-output.ts";

/** Prints a reused success whose log has only these records. Without them, it has no log. */
async function print(
  value: object,
  records?: readonly (readonly [string, string])[],
  warnings = new Set<string>(),
) {
  const said = { stdout: "", stderr: "" };
  const cli = {
    exitCode: 0,
    io: { stdout: {}, stderr: {} },
    err: { symbols: { fail: "x" }, dim: String },
    say: (text: string) => (said.stderr += text),
    writeTo: (stream: "stdout", bytes: Uint8Array) => {
      said[stream] += Buffer.from(bytes).toString();
      return true;
    },
  };
  const client = {
    logs: () => {
      if (!records) throw new SkeinError("not_found", "There is no log.");
      return records.map(([stream, text]) => ({ stream, bytes: Buffer.from(text) }));
    },
    task: async () => ({ attempts: [], reusedFrom: { job: "i", task: 0 } }),
    tasks: async () => ({ items: [{ task: 0, inputLabel: "b.fq" }] }),
  };
  const outcome = { state: "succeeded", task: 0, attempt: 1, logBytes: 9_999, value };
  const options = { signal: new AbortController().signal, warnings };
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
  ["is empty", []],
  ["lacks its beginning", [["stdout", "house\n"]]],
  ["was masked by a worker of 0.10.0", [["stdout", "1,***\n"]]],
] as const)("stdout that the result holds is printed if the log %s", async ([, records]) => {
  const stdout = "1,warehouse\n";
  expect(await print({ stdout }, records)).toEqual({ stdout, stderr: "", code: 0 });
});

test("stdout that only the lost log had fails the command, which names the input", async () => {
  const said = await print({ stdout: "x".repeat(4_096), stdoutBytes: 9_000 });
  const stderr = expect.stringMatching(/input: b\.fq.*without --resume/);
  expect(said).toEqual({ stdout: "", stderr, code: 1 });
});

test("a job whose logs are gone prints the stdout of its results, and reports the loss once", async () => {
  const warnings = new Set<string>();
  expect([
    await print({ stdout: "a\n" }, undefined, warnings),
    await print({ stdout: "b\n" }, undefined, warnings),
  ]).toEqual([
    { stdout: "a\n", stderr: expect.stringContaining("There is no log."), code: 0 },
    { stdout: "b\n", stderr: "", code: 0 },
  ]);
});
