import { expect, test } from "vitest";
import { alertText } from "./alert-text.ts";

test("an alert of two hours and a minute is not said to have lasted three hours", () => {
  const alert = {
    name: "NoWorker",
    about: "",
    level: "bad",
    text: "None.",
    hint: null,
    since: 0,
  };
  const { text } = alertText({
    about: "trouble.ended",
    alert,
    until: 121 * 60_000,
  } as never);
  expect(text).toBe("Resolved after 2h 1m: None");
});
