import { expect, test } from "vitest";
import type { Client } from "../../client/index.ts";
import { fakeTask, page } from "../fakes.fixture.ts";
import { TaskRows } from "./task-rows.ts";

test("a single task is read only if the page has had no room for its input", async () => {
  const inputs = ["short", "x".repeat(300)];
  const asked: number[] = [];
  const client = {
    async tasks() {
      const start = (input: string) => JSON.stringify(input).slice(0, 200);
      return page(inputs.map((input, task) => fakeTask({ task, inputText: start(input) })));
    },
    async task(_: string, task: number) {
      asked.push(task);
      return { ...fakeTask({ task }), input: inputs[task] };
    },
  };
  const rows = new TaskRows(client as unknown as Client, "4f2a");
  const { signal } = new AbortController();
  const got = [await rows.get(0, 2, signal), await rows.get(1, 2, signal)];
  expect(got.map(({ inputJson }) => JSON.parse(inputJson))).toEqual(inputs);
  expect(asked).toEqual([1]);
});
