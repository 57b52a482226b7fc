import { expect, test } from "vitest";
import type { EngineWarning } from "../../../journal/journal.ts";
import type { Log } from "../../../lib/log.ts";
import { EngineWarnings } from "./usage-watch.ts";

test("a warning of the journal's engine is logged when it begins and when it is over, not at each look", () => {
  const lines: string[] = [];
  const log = {
    warn: (text: string) => lines.push(text),
    info: (text: string) => lines.push(text),
  };
  const journal: { warnings?: readonly EngineWarning[] } = {};
  // Only these two methods of the log are used.
  const warnings = new EngineWarnings(journal, log as unknown as Log);
  warnings.tell();
  expect(lines).toEqual([]);
  journal.warnings = [{ kind: "file_full", text: "It has 1.", todo: "Defragment." }];
  warnings.tell();
  journal.warnings = [{ kind: "file_full", text: "It has 2.", todo: "Defragment." }];
  warnings.tell();
  expect(lines).toEqual(["It has 1."]);
  journal.warnings = [];
  warnings.tell();
  warnings.tell();
  expect(lines).toEqual(["It has 1.", "journal warning cleared"]);
});
