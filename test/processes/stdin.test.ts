// Tests how `skein run` handles stdin from shells and other programs.

import { execFile } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startTestCluster, type TestCluster } from "../../src/testing/cluster.ts";

const main = fileURLToPath(new URL("../../dist/cli/main.js", import.meta.url));
let cluster: TestCluster;
let folder = "";
beforeAll(async () => {
  cluster = await startTestCluster();
  folder = await mkdtemp(join(tmpdir(), "skein-stdin-"));
});
afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  await rm(folder, { recursive: true });
});

const env = () => ({ ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token });

/** Runs a bash script in which `skein` is this checkout's CLI. */
async function shell(script: string) {
  const text = `exec < /dev/null; skein() { "${process.execPath}" "${main}" "$@"; }\n${script}`;
  const { stdout, stderr } = await promisify(execFile)("bash", ["-c", text], {
    cwd: folder,
    env: env(),
  });
  return { stdout, stderr };
}

test("a command reads what is piped into it, a file or a here-document, byte by byte", async () => {
  const bytes = randomBytes(17 * 2 ** 20);
  await writeFile(join(folder, "large"), bytes);
  const sum = createHash("sha256").update(bytes).digest("hex");
  const { stdout } = await shell(`
    cat large | skein run -- sha256sum
    skein run -- sha256sum < large
    skein run -- tr a-z A-Z <<< hello`);
  expect(stdout).toBe(`${sum}  -\n${sum}  -\nHELLO\n`);
});

test("each attempt has stdin from its beginning, and so has a retry of the job", async () => {
  const { stdout } = await shell(`
    echo again | skein run --attempts 2 --backoff 1ms -- sh -c 'cat >&2; exit 1' 2>&1 | grep -x again
    J=$(echo later | skein run -d -- sh -c 'cat; exit 1' 2>/dev/null)
    skein job get $J --wait > /dev/null
    N=$(skein job retry $J --json | grep '"id"' | cut -d'"' -f4)
    skein job get $N --wait > /dev/null
    skein logs $N`);
  expect(stdout).toBe("again\nagain\nlater\n");
});

test("a loop that reads a file keeps its lines, and each command gets the rest", async () => {
  await writeFile(join(folder, "list"), "a\nb\n");
  const loop = 'while read -r name; do skein run -- sh -c "echo $name; wc -l"; done < list';
  expect(await shell(loop)).toEqual({ stdout: "a\n1\nb\n0\n", stderr: "" });
});

/** Runs the CLI under a wrapper that shares its stdin. The wrapper is not a shell. */
const wrapped = `timeout 300 "${process.execPath}" "${main}"`;

test("a loop that reads a pipe keeps its lines, and only its first command gets the rest", async () => {
  const loop = `cd /; while read -r name; do ${wrapped} run -- sh -c "echo $name; cat"; done`;
  const { stdout, stderr } = await shell(`printf 'a\\nb\\nc\\n' | sh -c '${loop}'`);
  expect(stdout).toBe("a\nb\nc\nb\nc\n");
  expect(stderr.match(/stdin is not sent/g)).toHaveLength(2);
});

test("what follows a command finds all of a file, and of a pipe that holds less than was sent", async () => {
  const { stdout, stderr } = await shell(`
    seq 100000 > numbers
    { skein run -- wc -l; cmp - numbers; } < numbers
    seq 100000 | { ${wrapped} run -- wc -l; cmp - numbers; }
    seq 100000 | { skein run --stdin -- wc -l; wc -l; }`);
  expect(stdout).toBe("100000\n100000\n100000\n0\n");
  // The writer of the second pipe still ran, so a loop in the background could have missed lines.
  expect(stderr).toMatch(/^The command gets all of stdin.*\n$/);
});

test("a short pipe into a command needs no message, also under another program", async () => {
  const said = await shell(`${wrapped} run -- cat <<< a; echo b | skein run -- cat`);
  expect(said).toEqual({ stdout: "a\nb\n", stderr: "" });
});

test("a loop is told when its lines cannot go back", async () => {
  const loop = "while read -r name; do skein run -- echo $name; done";
  const { stdout, stderr } = await shell(`
    mkfifo named; printf 'a\\nb\\n' > named & ${loop} < named
    { echo c; head -c 17000000 /dev/zero; } | ${loop}`);
  expect(stdout).toBe("a\nc\n");
  expect(stderr.match(/In a loop that reads stdin, add -n/g)).toHaveLength(2);
});

test("a pipe is waited for, even if its writer has no stdout on it", async () => {
  const writer = "exec 3>&1 >&-; until grep -q Waiting said; do sleep 0.1; done; echo late >&3";
  const { stdout } = await shell(`: > said; { ${writer}; } | skein run -- cat 2> said`);
  expect(stdout).toBe("late\n");
});

test("a program that leaves stdin open and silent is told what to do", async () => {
  const running = promisify(execFile)(process.execPath, [main, "run", "--", "echo"], {
    env: env(),
  });
  const stderr = expect.stringContaining("Add -n");
  await expect(running).rejects.toMatchObject({ code: 2, stdout: "", stderr });
});
