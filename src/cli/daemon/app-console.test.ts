import { expect, test } from "vitest";
import type { TaskDetailView } from "../../client/index.ts";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { fakeIo, fakeTask } from "../fakes.fixture.ts";
import { Cli } from "../invocation/cli.ts";
import { AppConsole, type AppConsoleOptions } from "./app-console.ts";

const job = "4f2a91c0aabbccdd";
const charge = { job, task: 0, attempt: 1, name: "charge", callerId: "order-595" };
const failure = {
  ...charge,
  reason: "error",
  error: "Error: declined\n    at run (jobs.js:3:9)\n    at run (node:async_hooks:3:1)",
};
const label = "charge order-595 4f2a91c0 |";

interface Setting extends Partial<Pick<AppConsoleOptions, "mode" | "json">> {
  readonly isPipe?: boolean;
  /** The leader's successive responses. The last one repeats. */
  readonly views?: readonly TaskDetailView[];
}

function world({ mode, json, isPipe, views = [] }: Setting = {}) {
  const io = fakeIo(isPipe ? {} : { columns: 200 });
  const cli = new Cli(io, { noColor: true, ascii: false, debug: false });
  const clock = new HandClock();
  const asked = { times: 0 };
  const task = async () => {
    const view = views[asked.times++] ?? views.at(-1);
    if (!view) throw new Error("no master responds");
    return view;
  };
  const shown = new AppConsole(cli, { mode, json, clock, client: () => ({ task }) });
  return { shown, text: io.text, clock, asked };
}

function viewOf(task: Partial<TaskDetailView>, ...ends: (string | null)[]): TaskDetailView {
  const attempts = ends.map((ended, i) => ({ attempt: i + 1, ended }));
  // Only the number and the end of each attempt are read.
  return { ...fakeTask({ job, task: 0 }), ...task, attempts } as TaskDetailView;
}

test("a terminal gets each line with its job, and nothing that steers it", () => {
  const { shown, text } = world();
  shown.output("stdout", Buffer.from("a\u001b[2J\u001b]0;title\u0007\n10%\r20%\r\n"), charge);
  shown.output("stderr", Buffer.from("b\n"), { ...charge, callerId: "x\ny" });
  shown.output("stderr", Buffer.from("b\n"), { ...charge, callerId: "0f".repeat(16) });
  shown.output("stderr", Buffer.from("c\n"), undefined);
  expect(text.stdout).toBe(`${label} a\n${label} 10%\n${label} 20%\n`);
  expect(text.stderr).toBe("charge x\\ny 4f2a91c0 | b\ncharge 4f2a91c0 | b\napp | c\n");
});

test.each<[Setting, object]>([
  [{ isPipe: true }, { stdout: "a\n", stderr: "" }],
  [{ json: true }, { stdout: "", stderr: "a\n" }],
  [
    { isPipe: true, mode: "labeled" },
    { stdout: `${label} a\n`, stderr: "" },
  ],
])("with %j, a line arrives as %j", (setting, expected) => {
  const { shown, text } = world(setting);
  shown.output("stdout", Buffer.from("a\n"), charge);
  expect(text).toEqual(expected);
});

test("the mode none prints nothing", async () => {
  const { shown, text } = world({ mode: "none" });
  shown.output("stdout", Buffer.from("a\n"), charge);
  shown.failure(failure);
  await shown.flush();
  expect(text).toEqual({ stdout: "", stderr: "" });
});

test.each([
  [
    " and will be retried",
    [viewOf({ state: "assigned" }, null), viewOf({ state: "backoff" }, "t")],
  ],
  [" and will be retried", [viewOf({ state: "failed" }, "t", "t")]],
  [" and will not be retried", [viewOf({ state: "failed" }, "t")]],
  [" and is held for a manual retry", [viewOf({ state: "backoff", asks: true }, "t")]],
  ["", []],
])("a failure says what the leader has decided: %j", async (verdict, views) => {
  const { shown, text } = world({ views });
  shown.failure(failure);
  await shown.flush();
  expect(text.stderr).toBe(
    `${label} ✖ Attempt 1 failed${verdict}: Error: declined\n${label}     at run (jobs.js:3:9)\n`,
  );
});

test("a flood is cut and counted, and the next period shows output again", async () => {
  const { shown, text, clock, asked } = world({ views: [viewOf({ state: "failed" }, "t")] });
  for (let i = 0; i < 500; i++) shown.output("stdout", Buffer.from("a\nb\n"), charge);
  for (let i = 0; i < 30; i++) shown.failure(failure);
  expect(text.stdout.match(/\n/g)).toHaveLength(100);
  clock.pass(5_000);
  expect(text.stderr).toMatch(/Skipped 900 lines .*skein logs 4f2a91c0\n.*Skipped 20 failed/);
  shown.output("stdout", Buffer.from("again\n"), charge);
  await shown.flush();
  expect(text.stdout).toContain("again");
  expect([text.stderr.match(/declined/g)?.length, asked.times]).toEqual([10, 10]);
});

test("a pipe gets every failure, but the leader is asked about only a few", async () => {
  const { shown, text, asked } = world({ isPipe: true });
  for (let i = 0; i < 30; i++) shown.failure(failure);
  await shown.flush();
  expect([text.stderr.match(/declined/g)?.length, asked.times]).toEqual([30, 10]);
  expect(text.stderr).not.toContain("Skipped");
});
