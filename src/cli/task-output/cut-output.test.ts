import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import type { Outcome } from "../../sdk/results/outcomes.ts";
import type { Cli } from "../invocation/cli.ts";
import { checkDelivered } from "./cut-output.ts";

const max = limits.logBytesMax;
const tail = "x".repeat(4_096);

test.each([
  ["exactly fills its log", tail, { stdout: max, stderr: 0 }, undefined],
  ["has its stdout cut at the limit", tail, { stdout: max, stderr: 70 }, "--out"],
  ["has lost part of its log", tail, { stdout: 5, stderr: 0 }, "without --resume"],
  ["prints too much, but after all of its stdout", "x", { stdout: 1, stderr: max + 70 }, undefined],
  ["was masked by a worker of 0.10.0", "warehouse", { stdout: 3, stderr: max - 3 }, "--out"],
  ["prints too much, but only to stderr", "", { stdout: 0, stderr: max + 70 }, undefined],
])(
  "the exit code says whether stdout is complete if a command %s",
  (_, stdout, delivered, remedy) => {
    const said: string[] = [];
    const cli = { exitCode: 0, err: { symbols: {} }, say: (text: string) => said.push(text) };
    const outcome = { state: "succeeded", task: 0, logBytes: max, value: { stdout } };
    checkDelivered(outcome as Outcome<unknown>, delivered, cli as unknown as Cli);
    expect([cli.exitCode, said]).toEqual(remedy ? [1, [expect.stringContaining(remedy)]] : [0, []]);
  },
);
