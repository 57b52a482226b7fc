// The audit and the restore, as the admin of a real cluster with several users sees them.

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { fakeIo } from "../../src/cli/fakes.fixture.ts";
import { runCli } from "../../src/cli/program.ts";
import { silentLog as log } from "../../src/lib/log.ts";
import { hashOfSecret } from "../../src/lib/tls/certificate.ts";
import { version } from "../../src/lib/version.ts";
import { startMaster } from "../../src/master/master.ts";
import { formatToken, parseToken } from "../../src/protocol/access/token.ts";
import type { EventView } from "../../src/protocol/views.ts";
import { startWorker } from "../../src/worker/worker.ts";

interface User {
  readonly url: string;
  readonly token: string;
}

const dir = mkdtempSync(join(tmpdir(), "skein-audit-"));
const dataDir = join(dir, "data");
const closer = new AsyncDisposableStack();
const patience = { timeout: 60_000 };
let admin: User;
let ana: User;
let ci: User;

async function skein({ url, token }: User, line: string): Promise<string> {
  const io = fakeIo({ env: { HOME: dir, SKEIN_URL: url, SKEIN_TOKEN: token } });
  const code = await runCli(line.split(" "), { ...io, now: Date.now });
  const { stdout, stderr } = io.text;
  if (code !== 0) throw new Error(`skein ${line}: exit ${code}: ${stderr}`);
  return stdout.trim() || stderr;
}

async function newUser(maker: User, words: string): Promise<User> {
  const said = await skein(maker, `token create ${words}`);
  const [, url = "", token = ""] = /SKEIN_URL=(\S+)\s+SKEIN_TOKEN=(\S+)/.exec(said) ?? [];
  return { url, token };
}

async function audit(reader: User, name: string): Promise<string[]> {
  const page = await skein(reader, `events --filter by:${name} --json`);
  const { items } = JSON.parse(page) as { items: EventView[] };
  expect(items.filter(({ by }) => by !== name)).toEqual([]);
  return items.map(({ text }) => text.replace(/, until .* UTC$/, "")).toReversed();
}

async function master(data: string, id: string) {
  const running = await startMaster({ dataDir: data, id, port: 0, listen: "127.0.0.1", log });
  closer.defer(() => running.stop());
  return running;
}

beforeAll(async () => {
  admin = await master(dataDir, "m1");
  ana = await newUser(admin, "ana --role admin");
  ci = await newUser(ana, "ci");
}, 120_000);

afterAll(async () => {
  await closer[Symbol.asyncDispose]();
  rmSync(dir, { recursive: true });
}, 120_000);

test("a backup holds no secret, and its restore keeps the audit but no token or key", async () => {
  const file = join(dir, "cluster.backup");
  await skein(admin, `backup ${file}`);
  const bytes = readFileSync(file);
  const secret = Buffer.from(parseToken(ci.token)?.secret ?? []);
  // The hash is found, so a secret would be found too.
  expect(bytes.includes(hashOfSecret(secret))).toBe(true);
  const secrets = [admin.token, ci.token, secret, secret.toString("hex"), "PRIVATE KEY"];
  expect(secrets.filter((one) => bytes.includes(one))).toEqual([]);

  const data = join(dir, "restored");
  expect(await skein(admin, `restore ${file} --data ${data}`)).toContain("dropped 2 tokens");
  const restored = await master(data, "m1");
  const bo = await newUser(restored, "bo");
  expect(await audit(bo, "ana")).toContain("ana created a token for ci: submitter");
  // With the new pin the client sends the old secret, so it is the master that refuses it.
  const token = formatToken({ secret, pin: parseToken(bo.token)?.pin });
  await expect(skein({ ...bo, token }, "job list")).rejects.toThrow("exit 4");
});

test("tokens and their ends survive a restart from a snapshot", async () => {
  const options = { dataDir: join(dir, "snapshots"), port: 0, log, snapshotEvery: { batches: 3 } };
  let kept: User;
  let ended: User;
  {
    await using first = await startMaster(options);
    [kept, ended] = [await newUser(first, "kept"), await newUser(first, "ended")];
    await skein(first, "token revoke ended");
    // Each snapshot is folded from the one before it.
    const snapshots = async () => {
      await newUser(first, "filler");
      return (await skein(first, "events --filter kind:snapshot.taken")).split("\n").length;
    };
    await expect.poll(snapshots, patience).toBeGreaterThan(2);
  }
  await using next = await startMaster(options);
  expect(await audit({ ...kept, url: next.url }, "token")).not.toEqual([]);
  await expect(skein({ ...ended, url: next.url }, "job list")).rejects.toThrow(
    "revoked this token",
  );
});

test("a standby lists each change that a person asked for, once, under her name", async () => {
  const standby = await master(dataDir, "m2");
  const place = { masters: [admin.url], token: admin.token, dataDir: join(dir, "w1") };
  await using _worker = await startWorker({ ...place, id: "w1", version, log });
  await expect.poll(() => skein(admin, "worker get w1"), patience).toContain("active");
  const twice = async (line: string) => [await skein(ana, line), await skein(ana, line)];
  await twice("queue pause film");
  const own = await skein(ana, "run --detach --queue film -- true");
  const other = await skein(ci, "run --detach --queue film -- true");
  await expect(skein(ci, `job cancel ${own}`)).rejects.toThrow("exit 4");
  await twice(`task cancel ${own}/0`);
  await twice(`job cancel ${other}`);
  for (const line of ["queue resume film", "worker cordon w1", "worker uncordon w1"])
    await twice(line);
  await skein(ana, "worker drain w1");
  await twice("token revoke ci");
  await expect.poll(() => skein(admin, "master list"), patience).toContain("standing by");
  await skein(ana, "master step-down");

  await expect
    .poll(() => audit(standby, "ana"), patience)
    .toEqual([
      "ana created a token for ci: submitter",
      "ana paused queue film",
      `Job ${own} "true" was submitted by ana: 1 task`,
      `ana cancelled task ${own}/0`,
      `ana cancelled job ${other}`,
      "ana resumed queue film",
      "ana cordoned worker w1",
      "ana uncordoned worker w1",
      "ana drained worker w1",
      "ana revoked the token for ci",
      "ana requested the step-down of master m1",
    ]);
  expect(await audit(standby, "ci")).toEqual([`Job ${other} "true" was submitted by ci: 1 task`]);
  expect(await skein(standby, `events --job ${own}`)).toContain("ana cancelled task");
});
