// A master restarts after a machine failure, but never keeps running next to a duplicate of itself.

import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Said } from "../faults/tools.ts";
import { EtcdCluster } from "../tools/etcd.ts";
import { findEtcd } from "../tools/find-etcd.ts";
import { Machine, mayBoot } from "../tools/machine.ts";

let root: string;
const started: Said[] = [];
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "skein-again-"));
});
afterEach(async () => {
  for (const { child } of started) child.kill("SIGKILL");
  await Promise.all(started.splice(0).map((said) => said.ended()));
  rmSync(root, { recursive: true });
});

const log = ["--log-format", "text"];
const token = { SKEIN_TOKEN: "a token of two data directories, long enough" };

function master(data: string, args: readonly string[] = [], env = {}): Said {
  const said = new Said(["master", "--data", data, "--port", "0", ...log, ...args], env);
  started.push(said);
  return said;
}

async function submit(data: string): Promise<string> {
  const said = new Said(["run", "--detach", "--data", data, "--", "true"]);
  expect(await said.ended()).toBe(0);
  return said.stdout.trim();
}

test.skipIf(!mayBoot)(
  "a master starts again after power cuts, with another boot id, host name, or no boot id at all (needs root and namespaces)",
  async () => {
    const boots = [{ host: "one" }, { host: "two" }, { host: "two", bootId: "none" }];
    const jobs: string[] = [];
    // The last two boots have no boot id, as on macOS, so nothing distinguishes them.
    for (const boot of [...boots, { host: "two", bootId: "none" }]) {
      await using machine = await Machine.boot(boot);
      await machine.start(["master", "--data", root, ...log]).says(/master ready/);
      const run = await machine.skein("run", "--detach", "--data", root, "--", "true");
      expect([run.child.exitCode, run.stderr]).toEqual([0, expect.any(String)]);
      jobs.push(run.stdout.trim());
      const list = await machine.skein("job", "list", "--json", "--data", root);
      const { items } = JSON.parse(list.stdout) as { items: readonly { id: string }[] };
      expect(items.map(({ id }) => id).toSorted()).toEqual(jobs.toSorted());
      await machine.powerOff();
    }
  },
);

test("a copy of the data directory does not start beside its original, and does when that has died", async () => {
  const [original, copy] = [join(root, "original"), join(root, "copy")];
  const first = master(original);
  await first.says(/master ready/);
  await submit(original);
  cpSync(original, copy, { recursive: true });
  const besideIdle = master(copy);
  expect(await besideIdle.ended()).toBe(5);
  expect(besideIdle.stderr).toContain("this data directory is a copy");
  await submit(original);
  const beside = master(copy);
  expect(await beside.ended()).toBe(5);
  const address = readFileSync(join(original, "masters", "m1", "address"), "utf8").trim();
  expect(beside.stderr).toContain(`Master m1 at ${address}`);
  expect(beside.stderr).toContain("this data directory is a copy");
  first.child.kill("SIGKILL");
  await first.ended();
  await master(copy).says(/master ready/);
});

test.skipIf(findEtcd() === undefined)(
  "a master waits for its engine; of two with one id one gives way and names the other (skipped without etcd)",
  async () => {
    await using etcd = await EtcdCluster.start({ members: 1 });
    const journal = ["--id", "box", "--journal", etcd.url("/again")];
    await etcd.kill(0);
    const first = master(join(root, "a"), journal, token);
    await first.says(/waiting for the journal to become available/);
    await etcd.restart(0);
    await first.says(/became the leader/);
    const second = master(join(root, "b"), journal, token);
    const gaveWay = await Promise.race(
      [first, second].map(async (said) => {
        await said.ended(120_000);
        return said;
      }),
    );
    expect(gaveWay.stderr).toMatch(
      /Another master with the id box is already serving this cluster|two processes are running as master box/,
    );
    const other = gaveWay === first ? second : first;
    expect(other.child.exitCode).toBe(null);
  },
);
