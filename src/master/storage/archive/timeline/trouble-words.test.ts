import { expect, test } from "vitest";
import { troubleWords } from "./trouble-words.ts";

test("a trouble of two hours and a minute is not said to have lasted three hours", () => {
  const trouble = {
    name: "NoWorker",
    about: "",
    level: "bad",
    text: "None.",
    hint: null,
    since: 0,
  };
  const { text } = troubleWords({
    about: "trouble.ended",
    trouble,
    until: 121 * 60_000,
  } as never);
  expect(text).toBe("Resolved after 2h 1m: None");
});
