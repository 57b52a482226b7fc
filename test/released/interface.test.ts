import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Cli } from "../../src/cli/invocation/cli.ts";
import { exitCodes } from "../../src/cli/process/exit-codes.ts";
import { fakeIo } from "../../src/cli/fakes.fixture.ts";
import { wholeProgram } from "../../src/cli/program.ts";
import { openApi } from "../../src/master/api/http/openapi.ts";
import { errorKinds } from "../../src/protocol/errors.ts";
import { commandLines, routeLines } from "./interface.ts";

const linesOf = (file: string) =>
  readFileSync(join(import.meta.dirname, "0.1.0", file), "utf8")
    .trimEnd()
    .split("\n");

test("every command, flag, exit code, route and field of the first version is there", async () => {
  const flags = { noColor: true, ascii: false, debug: false };
  const program = await wholeProgram(new Cli(fakeIo(), flags));
  const codes = Object.entries(exitCodes).map(([name, code]) => `exit code ${code} ${name}`);
  const errors = Object.entries(errorKinds).map(([name, { status, exit, retryable }]) => {
    const again = `${retryable ? "may" : "may not"} be tried again`;
    return `error ${name}: HTTP ${status}, exit code ${exit}, ${again}`;
  });
  const routes = routeLines(openApi("0.1.0"));
  const now = new Set([...commandLines(program), ...codes, ...errors, ...routes.offers]);
  expect(linesOf("offers.txt").filter((line) => !now.has(line))).toEqual([]);
  // No existing route has a new required parameter or field.
  const then = new Set(linesOf("asks.txt"));
  const known = linesOf("offers.txt").filter((line) => /^[A-Z]+ \S+$/.test(line));
  const isNewRoute = (line: string) => !known.some((route) => line.startsWith(`${route} `));
  // An old program never sends a new field, so that field may require its parts. It must be optional itself.
  const offered = linesOf("offers.txt");
  const isInNewField = (line: string) => {
    const [, field] = /^(.* \.\w+) \.\w+$/.exec(line) ?? [];
    return field !== undefined && !offered.some((old) => old.startsWith(`${field} `));
  };
  const asks = routes.asks.filter((line) => !isNewRoute(line) && !isInNewField(line));
  expect(asks.filter((line) => !then.has(line))).toEqual([]);
});
