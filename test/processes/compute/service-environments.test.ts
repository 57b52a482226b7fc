// Services whose replicas run in an environment.

import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Terminal } from "../../tools/terminal.ts";

const terminal = await Terminal.open();
afterAll(() => terminal[Symbol.asyncDispose]());
beforeAll(async () => {
  await terminal.write(
    "web.mjs",
    "export const fetch = () => new Response(`${process.env.WORD} ${process.env.OTHER}`);",
  );
  await terminal.up();
});

test("a version keeps its environment, and serves on when the build of the next one fails", async () => {
  const gate = join(terminal.home, "gate");
  await terminal.write("words", '{ "WORD": "built", "OTHER": "built" }');
  const build = `until [ -e ${gate} ]; do sleep 0.1; done; cp words variables.json`;
  const line = `skein serve web.mjs --route / --prepare '${build}' --prepare-in words`;
  const serving = terminal.serve(line);
  const why = async () => (await terminal.type("skein why web")).stdout.replaceAll(/\s+/g, " ");
  await expect.poll(why).toContain("preparing its environment");
  await writeFile(gate, "");
  const url = await serving;
  const page = async () => (await fetch(url)).text();
  expect(await page()).toBe("built built");
  expect((await terminal.ok(line)).stderr).toContain("Nothing differs");

  await terminal.ok("skein service set web --env OTHER=given");
  await expect.poll(page).toBe("built given");

  const failed = await terminal.type(
    "skein serve web.mjs --prepare 'echo no such package >&2; echo giving up >&2; exit 3'",
  );
  expect(failed.stderr.replaceAll(/\s+/g, " ")).toMatch(
    /v3 did not start: .*exit code 3.*no such package.*giving up.*v2 still runs/,
  );
  expect(await page()).toBe("built given");
  expect(await why()).toContain("no such package");
  const log = await terminal.ok("skein logs web --version 3");
  expect(log.stdout + log.stderr).toContain("giving up");
});

test("--npm needs a package.json, and a .venv gets a hint", async () => {
  await mkdir(join(terminal.project, "ml", ".venv"), { recursive: true });
  const { stderr } = await terminal.type("skein serve --name ml --npm --dir ml -- true");
  expect(stderr).toMatch(/--python[^]*has a package\.json/);
  expect((await terminal.type("skein serve web.mjs --npm")).stderr).toContain("--npm needs");
});
