import { expect, test } from "vitest";
import { shownCommand } from "./shown-command.ts";

test("a shell line is shown with quoted values and escaped control characters", () => {
  expect(shownCommand(["sh", "-c", '_1=$1; set --; wc "$_1"', "sh", "a b"])).toBe("wc 'a b'");
  expect(shownCommand(["sh", "-c", "_1=$1; set --; a\nb", "sh", "x"])).toBe("sh -c $'a\\nb'");
});
