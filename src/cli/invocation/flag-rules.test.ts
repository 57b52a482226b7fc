import { expect, test } from "vitest";
import { fakeIo, run } from "../fakes.fixture.ts";
import { wholeProgram } from "../program.ts";
import { Cli } from "./cli.ts";
import { flagRules } from "./flag-rules.ts";
import { subcommand } from "./options.ts";

test.each([
  ["job cancel --filter queue:a --filter state:ready", "--filter is repeated"],
  ["job list --state failed --state ready", "--state is repeated"],
  ["run --label a=1 --label a=2 -- true", "--label is repeated"],
  ["run --concurrency a=1 --concurrency b=1 -- true", "--concurrency is repeated"],
  ["worker --app a.ts --app b.ts", "--app is repeated"],
  ["run --json -- true", "--json requires --detach"],
  ["run --cwd . --exclude a -- true", "--exclude cannot be combined with --cwd"],
  ["run --here --exclude a -- true", "--exclude cannot be combined with --here"],
  ["schedule set a --every 1h --task b --exclude c", "--exclude applies to a command"],
  ["schedule set a --every 1h --ignore-mtimes -- true", "--ignore-mtimes requires --in"],
  ["map --input 1..2 --no-header -- true", "--no-header requires --rows"],
  ["map --input 1..2 -d --joblog log -- true", "--joblog cannot be combined with --detach"],
  ["map --input 1..2 --cwd . --exclude a -- true", "--exclude applies only to files that are sent"],
  ["enqueue mail 1 --encoding latin1", "--encoding applies only to stdin"],
  ["worker --url a --master b", "--url cannot be combined with --master"],
  ["up --no-prepare --prepare-env A", "--prepare-env cannot be combined with --no-prepare"],
  ["up --workers 0 --cpus 2", "--cpus is for workers"],
  ["data list a --limit 1", "--limit cannot be combined with a name"],
])("skein %s is refused, because a flag would have no effect", async (line, text) => {
  const { code, stderr } = await run(line);
  expect(stderr).toContain(text);
  expect(code).toBe(2);
});

test("a flag may be repeated if no value is lost", async () => {
  const flags = "--input 1..1 --input 2..2 --label a=1 --label b=2 --queue q --queue q";
  const { code, stdout } = await run(`map --dry-run ${flags} -- echo`);
  expect([code, stdout]).toEqual([0, "echo 1\necho 2\n"]);
});

test("the rules name only flags that their commands have", async () => {
  const program = await wholeProgram(
    new Cli(fakeIo(), { noColor: true, ascii: false, debug: false }),
  );
  for (const [path, rules] of Object.entries(flagRules)) {
    const command = path.split(" ").reduce((at, word) => subcommand(at, word) ?? program, program);
    const named = rules.flatMap(({ flags, require = [], exclude = [] }) =>
      flags.concat(require, exclude),
    );
    expect(command.options.map(({ long }) => long)).toEqual(expect.arrayContaining(named));
  }
});
