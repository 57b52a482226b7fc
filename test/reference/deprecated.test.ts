// The table in docs/stability.md is the one list of deprecated names. The package and the checks must agree with it.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { candidatesFor } from "../../src/cli/completion/candidates.ts";
import { fakeIo } from "../../src/cli/fakes.fixture.ts";
import { Cli } from "../../src/cli/invocation/cli.ts";
import { wholeProgram } from "../../src/cli/program.ts";
import { publicTypesOf } from "../released/releases.ts";
import { root } from "../suites/projects.ts";
import { deprecatedUse } from "../tidy/deprecated.ts";
import { sectionOf } from "../tools/document-programs.ts";
import { deprecatedIn, withSubcommands } from "./cli.ts";

const read = (...path: string[]) => readFileSync(join(root, ...path), "utf8");
const section = sectionOf(read("docs/stability.md"), "Deprecated names");
const [sdk = [], cli = []] = (section.match(/(^\| `.*\n)+/gm) ?? []).map((rows) =>
  [...rows.matchAll(/^\|([^|]+)/gm)].flatMap(([, cell = ""]) =>
    [...cell.matchAll(/`([^`]+)`/g)].map(([, name = ""]) => name),
  ),
);
const program = await wholeProgram(
  new Cli(fakeIo(), { debug: false, noColor: true, ascii: false }),
);

/** Neither TypeScript nor Commander can mark one of the values of an option. */
const isValue = (name: string) => /\bask\b/.test(name);

test("the package's declarations tag exactly the SDK's deprecated names", () => {
  const tagged = publicTypesOf(root).flatMap((path) =>
    [...read("dist", path).matchAll(/@deprecated .*?\*\/\s*(?:readonly |interface )?(\w+)/gs)].map(
      ([, name]) => name,
    ),
  );
  const listed = sdk
    .filter((name) => !isValue(name))
    .map((name) => /(\w+)(\(.*)?$/.exec(name)?.[1]);
  expect(new Set(tagged)).toEqual(new Set(listed));
});

test("the command line marks exactly its deprecated names", () => {
  const marked = withSubcommands(program).flatMap(deprecatedIn);
  const listed = cli.filter((name) => !isValue(name) && name !== "skein incident");
  expect(new Set(marked)).toEqual(new Set(listed.map((name) => name.replace(/.* --/, "--"))));
});

test("the check of the manual knows every deprecated name", () => {
  expect([...sdk, ...cli].filter((name) => !`\`${name}\``.match(deprecatedUse))).toEqual([]);
});

test.each([
  ["job retry --", "--from", "--failed"],
  ["map --", "--on-failure", "--stop"],
  ["run --", "--idle-timeout", "--silence"],
  ["run --on-failure ", "hold", "ask"],
  ["worker drain --", "--wait", "--undo"],
  ["incident --", "--since", "--list"],
  ["token ", "revoke", "end"],
  ["data ", "rm", "remove"],
])("`skein %s` completes to %s, but not to %s", (line, current, older) => {
  const offered = candidatesFor(program, line.split(" ")).items.map(({ value }) => value);
  expect(offered).toContain(current);
  expect(offered).not.toContain(older);
});
