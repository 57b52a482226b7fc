import { copyFileSync, existsSync, readFileSync, rmSync, statSync } from "node:fs";
import { utimesSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { folderWith } from "../../files/folder.fixture.ts";
import { readVariables } from "../../files/variables-file.ts";
import { holdsTokens } from "../../sdk/locate.ts";
import { dayMs, deleteExpired, saveVariables, variablesFolder } from "./save-variables.ts";
import { shellVariables } from "./shell-variables.ts";

let folder = "";
beforeEach(async () => {
  folder = variablesFolder({ HOME: (await folderWith({}))() });
});

const save = (variables: Record<string, string>, days = 60) =>
  saveVariables(folder, { variables, umask: 0o22, days });
const pathOf = (reference: string) => reference.slice(65);

test("only the owner can read the variables, and another user's reference to equal ones differs", () => {
  const reference = save({ A: "secret" });
  expect(readVariables(reference)).toEqual({ variables: { A: "secret" }, umask: 0o22 });
  expect([folder, pathOf(reference)].map((one) => statSync(one).mode & 0o777)).toEqual([
    0o700, 0o600,
  ]);
  expect(save({ A: "secret" })).toBe(reference);
  rmSync(folder, { recursive: true });
  expect(save({ A: "secret" })).not.toBe(reference);
});

test("--dir omits the folder", () => {
  expect(holdsTokens(folder)).toBe(true);
});

test("a reference opens no other file than its own", () => {
  const [own, other] = [save({ A: "1" }), save({ A: "2" })];
  const moved = join(folder, "..", basename(pathOf(own)));
  copyFileSync(pathOf(own), moved);
  for (const path of [pathOf(other), join(folder, "key"), moved, ""])
    expect(readVariables(own.slice(0, 65) + path)).toEqual({
      problem: "the job's reference to them is invalid",
    });
});

test("a changed or truncated file is refused without a word of it, until it is saved again", () => {
  const reference = save({ A: "secret" });
  const path = pathOf(reference);
  const text = readFileSync(path, "utf8");
  for (const changed of [text.replace("secret", "other"), text.slice(0, -9), "null"]) {
    writeFileSync(path, changed);
    expect(readVariables(reference)).toEqual({ problem: `${path} has been changed` });
  }
  expect(readVariables(save({ A: "secret" }))).toHaveProperty("variables");
});

test("a file expires when nothing has used it for its days, unless a job still waits", async () => {
  const references = [save({ A: "old" }), save({ A: "read" }), save({ A: "long" }, 400)];
  const paths = [...references.map(pathOf), join(folder, "key")];
  const then = new Date(Date.now() - 61 * dayMs);
  for (const path of paths) utimesSync(path, then, then);
  readVariables(references[1] ?? "");
  await deleteExpired(folder, Date.now(), async () => true);
  expect(paths.map((path) => existsSync(path))).toEqual([true, true, true, true]);
  await deleteExpired(folder, Date.now() + 2 * dayMs, async () => false);
  expect(paths.map((path) => existsSync(path))).toEqual([false, true, true, true]);
});

test("the attempts of a task save the same variables", () => {
  const of = (n: string) => {
    const worker = { SKEIN_GANG_HOSTS: n, SKEIN_DEVICES_GPU: n, SKEIN_CPUS: n, TMPDIR: n };
    const derived = { MASTER_PORT: n, CUDA_VISIBLE_DEVICES: n, OMP_NUM_THREADS: n, TRACEPARENT: n };
    return shellVariables({ A: "a", PWD: "/elsewhere", ...worker, ...derived }, "/");
  };
  expect([of("1"), of("2")]).toEqual(Array(2).fill({ A: "a", PWD: "/" }));
});

test("a value that is not UTF-8 is refused", () => {
  expect(() => shellVariables({ CITY: "K\uFFFDln" }, "/")).toThrow(/CITY.*not UTF-8/);
});
