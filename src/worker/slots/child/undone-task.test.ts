import { expect, test } from "vitest";
import { decodeValue } from "../../../protocol/data/decode.ts";
import { undoneTask } from "./undone-task.ts";

test("an undo gets the 64-bit id in an event with all its digits, as the task does", async () => {
  const records = [{ type: "event", name: "paid", value: '{"id":9007199254740993}' }] as const;
  const { values } = await undoneTask(
    {
      origin: { seed: "a", task: 0 },
      state: "cancelled",
      error: { name: "cancelled", message: "" },
      records,
    },
    { port: { load: async (line) => line }, decode: (json) => decodeValue(json, String) },
  );
  expect(values).toEqual({ paid: { id: 9007199254740993n } });
});
