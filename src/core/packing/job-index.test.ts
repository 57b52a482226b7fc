import { expect, test } from "vitest";
import { Random } from "../../../test/simulator/random.ts";
import { JobIndex } from "./job-index.ts";

test("the index agrees with a map while it grows and shrinks", () => {
  const random = new Random("index");
  const keys = Array.from({ length: 2_000 }, (_, i) => `order_${i}`);
  const keyOfJob = [""];
  const expected = new Map<string, number>();
  const index = new JobIndex("salt", (number) => keyOfJob[number]);
  for (const addShare of [0.9, 0.5, 0.02, 0.9]) {
    for (let i = 0; i < 8_000; i++) {
      const key = random.pick(keys);
      if (random.chance(addShare)) {
        const number = keyOfJob.push(key) - 1;
        expected.set(key, number);
        index.set(key, number);
      } else {
        index.delete(key, expected.get(key) ?? 1);
        expected.delete(key);
      }
    }
    expect(keys.map((key) => index.get(key))).toEqual(keys.map((key) => expected.get(key)));
    expect(index.size).toBe(expected.size);
  }
});

test("a job does not remove a key that a newer job has taken over", () => {
  const index = new JobIndex("salt", () => "key");
  index.set("key", 1);
  index.set("key", 2);
  index.delete("key", 1);
  expect([index.get("key"), index.size]).toEqual([2, 1]);
});

test("keys with the same hash are told apart by their jobs", () => {
  // Among this many keys, several pairs share a hash of 32 bits.
  const keyOf = (number: number) => `${number.toString(36)}-${Math.imul(number, 0x9e3779b1)}`;
  const index = new JobIndex("salt", keyOf);
  for (let number = 1; number <= 250_000; number++) index.set(keyOf(number), number);
  expect(index.size).toBe(250_000);
});
