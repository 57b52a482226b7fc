import { expect, test } from "vitest";
import type { Client } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { fakeTask, page } from "../fakes.fixture.ts";
import { TaskRows } from "./task-rows.ts";

test("an older master is asked for a single task only if the list has cut its input", async () => {
  const inputs = ["short", "x".repeat(300)];
  const asked: number[] = [];
  const client = {
    async tasks(_: string, query: { inputs?: boolean }) {
      if (query.inputs) throw new SkeinError("bad_request", "unknown parameter inputs");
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
