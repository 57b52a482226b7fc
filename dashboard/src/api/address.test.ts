import { expect, test } from "vitest";
import { parseSearch, stringifySearch } from "./address.ts";

test.each(["595", "007", "1e3", "true", "null", '"a b"', "[1]", "a+b&c=d%"])(
  "the filter %s stays the same text in an address",
  (filter) => {
    expect(parseSearch(stringifySearch({ filter, at: undefined }))).toEqual({ filter });
  },
);
