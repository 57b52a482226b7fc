import * as fc from "fast-check";
import { expect, test } from "vitest";
import { TransientMap } from "./transient-map.ts";

test("it has the entries of a Map in the same order, however often it is emptied", async () => {
  const changes = fc.array(fc.tuple(fc.boolean(), fc.nat(2), fc.integer()), { size: "medium" });
  const property = fc.property(changes, (all) => {
    const [map, model] = [new TransientMap<number, number>(), new Map<number, number>()];
    for (const [isSet, key, value] of all) {
      if (isSet) for (const one of [map, model]) one.set(key, value);
      else expect(map.delete(key)).toBe(model.delete(key));
      expect([map.size, map.has(key), map.get(key)]).toEqual([model.size, isSet, model.get(key)]);
      expect([...map]).toEqual([...model]);
    }
  });
  await fc.assert(property);
});

test("a loop may delete the entries that it visits, and those that it has yet to visit", () => {
  const map = new TransientMap<number, string>();
  for (const key of [1, 2, 3]) map.set(key, "");
  const visited = [];
  for (const key of map.keys()) {
    visited.push(key);
    map.delete(key);
    map.delete(2);
  }
  expect([visited, map.size]).toEqual([[1, 3], 0]);
});
