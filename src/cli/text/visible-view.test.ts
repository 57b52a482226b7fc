// The cases that ../golden/golden.test.ts cannot reach with its hostile responses.

import { expect, test } from "vitest";
import { fakeCluster, fakeIo, fakeJob } from "../fakes.fixture.ts";
import { Cli } from "../invocation/cli.ts";
import { describeTaskError } from "./task-error.ts";
import { visibleView } from "./visible-view.ts";
import { writeOutput } from "../invocation/write-output.ts";

const flags = { noColor: false, ascii: false, debug: false };

test("a label is written out for people, and exact with --json", async () => {
  const labels = { note: "a\u001b[8m\nb\u202e 🧵" };
  await using cluster = await fakeCluster({ "GET /v1/jobs/4f2a": () => fakeJob({ labels }) });
  expect((await cluster.run("job get 4f2a")).stdout).toContain("note=a\\u001b[8m\\nb\\u202e 🧵");
  for (const style of [{}, { columns: 80 }]) {
    const { stdout } = await cluster.run("job get 4f2a --json", style);
    expect(JSON.parse(stdout)).toMatchObject({ labels });
  }
});

test("a task's input and result stay exact", () => {
  const view = { input: { text: "a\nb" }, result: ["\u001b[31m"] };
  expect(visibleView(view)).toEqual(view);
});

test("an error loses its colors, and its later lines are indented once", () => {
  const error = { name: "Error\n", message: "\u001b[31mno\u001b[0m\r\n✔ done" };
  for (const one of [error, visibleView(error)]) {
    expect(describeTaskError(one, "error")).toBe("Error\\n: no\n  ✔ done");
  }
});

test("text from this machine cannot steer a message or the progress line", () => {
  const io = fakeIo({ columns: 80 });
  const cli = new Cli(io, flags);
  cli.say("a\u001b[8m\r\u202e");
  cli.progress("b\nc");
  expect(io.text.stderr).toBe("a\\u001b[8m\\r\\u202e\nb\\nc");
});

test("a color that a task's output leaves on ends before Skein's next words", () => {
  const io = fakeIo({ columns: 80 });
  const cli = new Cli(io, flags);
  writeOutput(cli, "stderr", Buffer.from("\u001b[30;40mlog\n"));
  cli.say("failed");
  expect(io.text.stderr).toBe("\u001b[30;40mlog\n\u001b[0mfailed\n");
});

test("a line of a job's log keeps its colors, but cannot color or overwrite a task's number", async () => {
  const line = { id: "1", task: 3, attempt: 1, stream: "stdout", text: "10 %\r\u001b[31m90 %\r" };
  await using cluster = await fakeCluster({
    "GET /v1/jobs/4f2a": () => fakeJob(),
    [`GET /v1/jobs/${fakeJob().id}/logs`]: () => ({
      items: [line],
      cursor: "end",
      nextCursor: null,
    }),
  });
  const { stdout } = await cluster.run("logs 4f2a", { columns: 80 });
  expect(stdout).toBe("   3 | \u001b[31m90 %\u001b[0m\n");
});
