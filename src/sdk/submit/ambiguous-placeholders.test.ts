import { expect, test, vi } from "vitest";
import { commandArguments } from "../../values/command-input.ts";
import { defineCommand } from "../define-task.ts";
import { oneOutput } from "../refs.ts";
import { ambiguousPlaceholders } from "./ambiguous-placeholders.ts";
import { PartBuilder } from "./inputs.ts";

test.each([
  ["${n}", "${n:-}", "${n:-}"],
  ["${n}", '"\\$"{n}', '"\\$"25'],
  ["${#}", "$#", "$#"],
  ["${n/.}", "${n/./}", "${n/./}"],
  ["[a]{1}", "{1,1}", "{1,1}"],
  ["[a]{1}", '""{1}', '""25'],
])("the hint for %s suggests %s, which a command receives as %s", (typed, spelling, received) => {
  expect(ambiguousPlaceholders([typed])[0]?.hint).toContain(spelling);
  const argv = [`a${spelling}`] as const;
  expect(ambiguousPlaceholders(argv)).toEqual([]);
  const input = '{"n":25,"1":25,"#":7,"n/.":25}';
  expect(commandArguments({ argv, fill: "fields" }, input)).toEqual([`a${received}`]);
});

test("a submit refuses an input that has a field with the name of a shell variable", async () => {
  using warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const argv = ["sh", "-c", "echo ${HOME} ${size} ${}"] as const;
  const builder = (fill?: "fields") =>
    new PartBuilder(defineCommand({ name: "echo", argv, fill }), (file) => file);
  await builder().add({ size: 1 });
  const filling = builder("fields");
  for (const input of [null, "size", { other: 1 }]) await filling.add(input);
  expect(warn).not.toHaveBeenCalled();
  const refusal = { code: "invalid", hint: expect.stringContaining("${size:-}") };
  expect(() => filling.add({ size: 1 })).toThrow(expect.objectContaining(refusal));
  await filling.add(oneOutput("0".repeat(16), 0));
  expect(warn.mock.lastCall?.[0]).toContain('If a referenced result has the field "size"');
});
