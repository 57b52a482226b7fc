// Scripts that run as tasks and call Skein themselves, on a cluster with one processor.

import { once } from "node:events";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { fakeIo } from "../../src/cli/fakes.fixture.ts";
import { runCli } from "../../src/cli/program.ts";
import { cli, ProcessCluster } from "./process-cluster.ts";
import { problemText } from "../../src/protocol/responses.fixture.ts";

const sdk = new URL("../../dist/sdk/index.js", import.meta.url).href;
const folder = mkdtempSync(join(tmpdir(), "skein-inside-"));
/** The home of a user whose default cluster is the one under test. */
const owner = join(folder, "owner");
let cluster: ProcessCluster;

beforeAll(async () => {
  writeFileSync(join(folder, "skein"), `#!/bin/sh\nexec "${process.execPath}" "${cli}" "$@"\n`);
  chmodSync(join(folder, "skein"), 0o755);
  const env = () => ({ HOME: folder, PATH: `${folder}:${process.env["PATH"]}` });
  cluster = await ProcessCluster.start({ workers: 1, env });
  mkdirSync(join(owner, ".local/state"), { recursive: true });
  symlinkSync(cluster.dir, join(owner, ".local/state/skein"));
});
afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true });
});

async function skein(...argv: string[]) {
  const io = fakeIo({ env: { SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token } });
  return { code: await runCli(argv, io), ...io.text };
}

/** Runs a script as a task, and returns its output. */
async function inside(script: string, ...flags: string[]): Promise<string> {
  const { code, stdout, stderr } = await skein("run", ...flags, "--", "sh", "-ec", script);
  expect(code, stderr).toBe(0);
  return stdout;
}

const program = (code: string) =>
  `node --input-type=module -e 'const { connect, defineCommand } = await import("${sdk}"); ${code}'`;

describe("the task token of a command", () => {
  test("opens the cluster for skein, connect() and curl", async () => {
    const curl = 'curl -sf -H "Authorization: Bearer $SKEIN_TOKEN" "$SKEIN_URL/v1/whoami"';
    expect(JSON.parse(await inside(curl))).toMatchObject({ pass: { task: 0, attempt: 1 } });
    expect(await inside("skein job get $SKEIN_JOB; skein queue list")).toContain("running");
    await inside(program("await (await connect()).close()"));
  });

  test.each(["SKEIN_URL", "SKEIN_TOKEN"])("is left out if the job sets %s", async (name) => {
    const names = "env | grep -E '^SKEIN_(URL|TOKEN|PASS)'";
    expect(await inside(names, "--env", `${name}=mine`)).toBe(`${name}=mine\n`);
  });

  test("is in no log and no view, even if the command prints it", async () => {
    const script = 'env; echo "::progress 5 $SKEIN_TOKEN"; echo $SKEIN_TOKEN >&2; exit 1';
    const job = (await skein("run", "-d", "--", "sh", "-c", script)).stdout.trim();
    await skein("job", "get", job, "--wait");
    expect((await skein("logs", job)).stdout).toMatch(/SKEIN_TOKEN=skn_[\w*-]{3}\*{40}\./);
    for (const words of [`logs ${job}`, `task get ${job}/0 --json`, `why ${job}`, "events"]) {
      const { stdout, stderr } = await skein(...words.split(" "));
      expect(stdout + stderr, words).not.toMatch(/skn_[\w-]{8}/);
    }
  });

  test("goes to no other address, and neither does a token of the script go to the task's", async () => {
    const heard = new Set<string | undefined>();
    await using other = createServer(({ headers }, response) => {
      heard.add(headers.authorization);
      response.writeHead(401).end(problemText("unauthorized"));
    });
    await once(other.listen(0, "127.0.0.1"), "listening");
    const url = `http://127.0.0.1:${(other.address() as AddressInfo).port}`;
    const calls = [
      `skein job list --url ${url}`,
      `SKEIN_URL=${url} skein run -- true`,
      program(`await connect({ url: "${url}" })`),
      `SKEIN_URL=${url} ${program("await connect()")}`,
    ];
    const own = 'export SKEIN_DATA="$TMPDIR"; echo of-the-data > "$TMPDIR/token"';
    await inside([own, ...calls.map((call) => `${call} || true`)].join("\n"));
    expect([...heard]).toEqual(["Bearer of-the-data"]);
    const left = 'mkdir -p "$TMPDIR/masters/m1"; echo ' + url + ' > "$TMPDIR/masters/m1/address"';
    await inside(`${own}; ${left}; SKEIN_TOKEN=of-the-script skein job list || true`);
    expect([...heard]).toContain("Bearer of-the-script");
  });
});

describe("on one processor, a script waits for", () => {
  test("a command that waits for another one", async () => {
    expect(await inside("skein run -- skein run -- echo deep")).toBe("deep\n");
  });

  test("two commands at once, which are its children", async () => {
    const script = `
      skein run -- echo a > a & skein run -- echo b > b & wait
      cat a b; skein job list --filter parent:$SKEIN_JOB --json | grep -c '"childOf"'`;
    expect(await inside(script)).toBe("a\nb\n2\n");
  });

  test("a map, and a job of a program", async () => {
    const code =
      'const s = await connect(); await s.run(defineCommand({ name: "t", argv: ["true"] }), null); await s.close()';
    expect(await inside(`skein map --input 1..2 -- echo {}; ${program(code)}`)).toBe("1\n2\n");
  });

  test("a child, also if it names the data directory of its own cluster", async () => {
    expect(await inside("skein run -- echo a", "--env", `SKEIN_DATA=${cluster.dir}`)).toBe("a\n");
  });
});

describe("a script that was written before commands had passes", () => {
  test("still pauses a queue with the token in the data directory", async () => {
    await inside("skein queue pause old; skein queue resume old", "--env", `HOME=${owner}`);
    await inside(`SKEIN_DATA=${cluster.dir} skein queue pause old`);
    expect((await skein("queue", "list")).stdout).toMatch(/old.*paused/);
    expect(await inside("skein queue resume old 2>&1 || true")).toContain("This is a task token");
  });

  test("does not get the task's cluster for a data directory that has none", async () => {
    const said = await inside('SKEIN_DATA="$TMPDIR" skein status 2>&1 || true');
    expect(said).toContain("No cluster found");
  });

  test("still starts a cluster of its own, adds a worker, and runs there", async () => {
    const script = `
      export HOME="$TMPDIR"
      skein up --port 0 --workers 0 --json > up.json &
      up=$!
      until [ -s up.json ]; do sleep 0.05; done
      skein worker --id inner > /dev/null &
      trap "kill $! $up" EXIT
      skein run -- true
      skein job list --json
      ! grep -q skn_ "$HOME/.local/state/skein/token"`;
    expect(JSON.parse(await inside(script))).toMatchObject({ items: [{ state: "succeeded" }] });
  });

  test("still gets a temporary cluster from connect() when it hides that it is a task", async () => {
    const code =
      "const s = await connect({ temporary: true }); console.log((await s.client.whoami()).own); await s.close()";
    expect(await inside(`env -u SKEIN_SLOT ${program(code)}`)).toBe("true\n");
  });
});
