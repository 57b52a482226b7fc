import { expect, test } from "vitest";
import { buildMarks } from "../../protocol/compute/build-marks.ts";
import { fakeIo } from "../fakes.fixture.ts";
import { Cli } from "../invocation/cli.ts";
import { BuildOutput } from "./build-output.ts";

const begin = `${buildMarks.begin}Preparing.\n`;
const end = `${buildMarks.end}Ready.\n`;
const gap = "Output is missing.\n";

async function shownOf(records: readonly string[], io = fakeIo()): Promise<string> {
  const cli = new Cli(io, { noColor: true, ascii: false, debug: false });
  const builds = new BuildOutput(cli, async ({ bytes }) => void cli.raw(bytes));
  for (const text of records)
    await builds.push({ stream: "stderr", bytes: Buffer.from(text), missing: text === gap });
  await builds.end();
  return io.text.stderr;
}

test.each([
  ["is hidden after a success", [begin, "noise\n", end, "own\n"], "Preparing.\nown\n"],
  ["keeps Skein's warnings", [begin, "a\nskein: ", "old\nb\n", end], "Preparing.\nskein: old\n"],
  [
    "is shown for the layer that has failed",
    [begin, "noise\n", end, begin, "not found\n"],
    "Preparing.\nPreparing.\nnot found\n",
  ],
  ["is shown after a gap", [begin, "a\n", gap, "own\n"], `Preparing.\na\n${gap}own\n`],
  ["is shown if an older worker has not marked it", ["a\n", "own\n"], "a\nown\n"],
  ["is not looked for in the task's own", ["own\n", begin, "a\n", end], `own\n${begin}a\n${end}`],
])("an installer's output %s", async (_, records, expected) => {
  expect(await shownOf(records)).toBe(expected);
});

test("a terminal shows the installer's latest line, and erases it afterward", async () => {
  const shown = await shownOf([begin, "a\nlinking\n", end, "own\n"], fakeIo({ columns: 80 }));
  expect(shown).toBe("Preparing.\nlinking\r\u001b[Kown\n");
});
