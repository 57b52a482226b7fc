import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import type { Outcome } from "../../sdk/results/outcomes.ts";
import type { Cli } from "../invocation/cli.ts";
import { checkDelivered } from "./cut-output.ts";

const max = limits.logBytesMax;
const tail = "x".repeat(4_096);

test.each([
  ["exactly fills its log", tail, { stdout: max, stderr: 0 }, 0],
  ["has its stdout cut at the limit", tail, { stdout: max, stderr: 70 }, 1],
  ["has lost part of its log", tail, { stdout: 5, stderr: 0 }, 1],
  ["prints too much, but after all of its stdout", "x", { stdout: 1, stderr: max + 70 }, 0],
  ["was masked by a worker of 0.10.0", "warehouse", { stdout: 3, stderr: max - 3 }, 1],
  ["prints too much, but only to stderr", "", { stdout: 0, stderr: max + 70 }, 0],
])(
  "the exit code says whether stdout is complete if a command %s",
  (_, stdout, delivered, code) => {
    const said: string[] = [];
    const cli = { exitCode: 0, err: { symbols: {} }, say: (text: string) => said.push(text) };
    const outcome = { state: "succeeded", task: 0, logBytes: max, value: { stdout } };
    checkDelivered(outcome as Outcome<unknown>, delivered, cli as unknown as Cli);
    expect([cli.exitCode, said.join().includes("--out")]).toEqual([code, code === 1]);
  },
);
