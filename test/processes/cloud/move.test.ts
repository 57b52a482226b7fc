import { cpSync, existsSync, mkdtempSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { lowestLevelCap } from "../../../src/core/masters/feature-level.ts";
import { openJournal } from "../../../src/journal/index.ts";
import { silentLog as log } from "../../../src/lib/log.ts";
import { moveBack } from "../../../src/master/storage/moving/move-back.ts";
import { moveJournal } from "../../../src/master/storage/moving/move-journal.ts";
import { Said } from "../../faults/tools.ts";
import { EtcdCluster } from "../../tools/etcd.ts";
import { findEtcd } from "../../tools/find-etcd.ts";
import { hasPostgres, Postgres, postgresPassword } from "../../tools/postgres.ts";
import { bucketKeys, Seaweed, weed } from "../../tools/seaweed.ts";
import { large } from "../ledger-tasks.ts";
import { ProcessCluster, until, type ProcessClusterOptions } from "../process-cluster.ts";

const killedMove = [
  "--import",
  import.meta.resolve("tsx"),
  join(import.meta.dirname, "../../fleet/move-killed.ts"),
];
let postgres: Postgres;
/** A stopped cluster on SQLite, with one job. Its bundle is a payload, and its result is a blob. */
let original: ProcessCluster;
let jobId: string;

const newFolder = (): string => mkdtempSync(join(postgres.folder, "skein-"));
const start = (options: Partial<ProcessClusterOptions>) =>
  ProcessCluster.start({ workers: 0, ...options });

function copyOfOriginal(): string {
  const dir = newFolder();
  cpSync(original.dir, dir, { recursive: true, filter: (path) => !path.endsWith(".sock") });
  return dir;
}

async function skein(args: readonly string[], env: Record<string, string> = {}, code = 0) {
  const said = new Said(args, env);
  expect(await said.ended(), said.stderr).toBe(code);
  expect(said.stdout + said.stderr).not.toContain(postgresPassword);
  return said;
}

async function backUp({ url, token }: ProcessCluster): Promise<string> {
  const file = join(newFolder(), "backup");
  const { stdout } = await skein(["backup", file, "--json"], {
    SKEIN_URL: url,
    SKEIN_TOKEN: token,
  });
  expect(JSON.parse(stdout)).toMatchObject({ payloads: 2, lacks: [] });
  return file;
}

/** Runs a cluster on the folder until its status says that all is stored. Then kills it, and deletes the folder. */
async function storeAndDelete(options: Partial<ProcessClusterOptions>): Promise<void> {
  await using cluster = await start(options);
  await until(async () =>
    /Can lose every machine/.test((await cluster.masters[0]?.status())?.survives ?? ""),
  );
}

async function expectResult(cluster: ProcessCluster): Promise<void> {
  await using client = await cluster.connect();
  expect(await client.job(jobId).results()).toEqual(["7".repeat(100_000)]);
}

describe.skipIf(!hasPostgres())("needs PostgreSQL", () => {
  beforeAll(async () => {
    [postgres, original] = await Promise.all([Postgres.start(), start({ workers: 1 })]);
    await using client = await original.connect();
    const job = await client.submit(large, 7);
    await job.result();
    jobId = job.id;
    await original.killAll();
  });
  afterAll(async () => {
    await original[Symbol.asyncDispose]();
    await postgres[Symbol.asyncDispose]();
  });

  test("a cluster outlives its folder after a move that is killed repeatedly, and again after a restore", async () => {
    const [dir, journal] = [copyOfOriginal(), postgres.journalUrl({ schema: "moved" })];
    const steps = ["checked", "prepared", "closed", "begun", "noted"];
    for (const step of steps) {
      const move = new Said([dir, journal, step], {}, "ignore", [], killedMove);
      expect(await move.ended(), move.stderr).toBeNull();
      // At no time are both open.
      const isOpen = /begun|noted/.test(step);
      const shut = openJournal(isOpen ? `sqlite:${dir}/journal.db` : journal);
      await expect(shut).rejects.toThrow("skein journal move");
    }
    const again = await skein(["journal", "move", "--data", dir], { SKEIN_JOURNAL: journal });
    expect(again.stderr).toContain("already in PostgreSQL");
    await storeAndDelete({ dir, workers: 1 });
    await using moved = await start({ journal });
    expect(moved.token).toBe(original.token);
    const restore = ["restore", await backUp(moved), "--data", dir];
    await expectResult(moved);

    const taken = await skein(restore, { SKEIN_JOURNAL: journal }, 5);
    expect(taken.stderr).toContain("already has a cluster");
    expect(existsSync(dir)).toBe(false);
    await moved.killAll();
    await postgres.query("drop schema moved cascade");
    await skein(restore, { SKEIN_JOURNAL: journal });
    await storeAndDelete({ dir });
    await using restored = await start({ journal });
    await expectResult(restored);
  });

  test("the start command that a move suggests keeps a capped feature level", async () => {
    await using capped = await start({ env: () => ({ SKEIN_FEATURE_LEVEL: `${lowestLevelCap}` }) });
    await capped.killAll();
    const env = { DATABASE_URL: postgres.journalUrl() };
    const { stderr } = await skein(["journal", "move", "--database", "--data", capped.dir], env);
    expect(stderr).toContain(`skein master --database --feature-level ${lowestLevelCap}`);
  });

  test.skipIf(!weed.path)(
    "a backup has the blobs of a bucket, and is restored without it (needs SeaweedFS)",
    async () => {
      await using seaweed = await Seaweed.start();
      const [dir, journal] = [copyOfOriginal(), postgres.journalUrl()];
      const env = () => ({ ...bucketKeys, SKEIN_STORE: seaweed.storeUrl({ prefix: "own" }) });
      await skein(["journal", "move", journal, "--data", dir]);
      await storeAndDelete({ dir, env, workers: 1 });
      await using moved = await start({ journal, env });
      await skein(["restore", await backUp(moved), "--data", dir]);
      await using restored = await start({ dir });
      await expectResult(restored);
    },
  );

  test.skipIf(!findEtcd())("a cluster on etcd moves by a backup (needs etcd)", async () => {
    await using etcd = await EtcdCluster.start({ members: 1 });
    const [dataDir, dir, journal] = [copyOfOriginal(), newFolder(), postgres.journalUrl()];
    await moveJournal({ dataDir, url: etcd.url("/skein"), log });
    await using old = await start({ dir: dataDir, workers: 1 });
    expect(await old.masters[0]?.status()).toMatchObject({ journal: { engine: "etcd" } });
    await expectResult(old);
    const file = await backUp(old);
    await old.killAll();
    await skein(["restore", file, "--data", dir], { SKEIN_JOURNAL: journal });
    await storeAndDelete({ dir });
    await using restored = await start({ journal });
    await expectResult(restored);
  });

  test("an interrupted move continues in one place only, and a copy of its folder cannot follow", async () => {
    const [dataDir, url] = [copyOfOriginal(), postgres.journalUrl({ schema: "once" })];
    const [late, twin] = [copyOfOriginal(), copyOfOriginal()];
    const onStep = (step: string) => step === "closed" && expect.unreachable("interrupted");
    for (const dir of [dataDir, twin]) {
      await expect(moveJournal({ dataDir: dir, url, log, onStep })).rejects.toThrow("interrupted");
      await postgres.query("drop schema once cascade");
    }
    await expect(moveJournal({ dataDir, url: postgres.journalUrl(), log })).rejects.toThrow(
      "is already being moved to once",
    );
    await moveJournal({ dataDir, url, log });
    await expect(moveJournal({ dataDir: twin, url, log })).rejects.toThrow("has claimed schema");
    await expect(moveJournal({ dataDir: late, url, log })).rejects.toThrow("already has a cluster");
    await using _stillOpen = await openJournal(`sqlite:${late}/journal.db`);
    await expect(moveBack({ dataDir, log })).rejects.toThrow("already in PostgreSQL");
  });

  test("a master loads the driver of PostgreSQL only once its journal is there, and that of S3 not at all", async () => {
    const dataDir = newFolder();
    const drivers = async () => {
      const master = new Said(["master", "--data", dataDir, "--port", "0"], { NODE_DEBUG: "esm" });
      await until(() => existsSync(join(dataDir, "masters/m1/address"))).finally(() =>
        master.child.kill(),
      );
      await master.ended();
      return [...new Set(master.stderr.match(/(?<=node_modules\/)(pg|aws4fetch)(?=\/)/g))];
    };
    expect(await drivers()).toEqual([]);
    await moveJournal({ dataDir, url: postgres.journalUrl(), log });
    expect(await drivers()).toEqual(["pg"]);
  });

  test("a move stores no secret that its variables give", async () => {
    const lines = (await skein(["secrets"])).stdout.matchAll(/^(SKEIN_(?:TOKEN|KEY))=(.*)$/gm);
    const secrets = Object.fromEntries(
      [...lines].map(([, name = "", value = ""]) => [name, value]),
    );
    const other = ["journal", "move", postgres.journalUrl(), "--data", copyOfOriginal()];
    expect((await skein(other, secrets, 2)).stderr).toContain("differs from its file");
    const dir = newFolder();
    await skein(
      ["journal", "move", postgres.journalUrl({ schema: "given" }), "--data", dir],
      secrets,
    );
    expect(readFileSync(join(dir, "token"), "utf8").trim()).toBe(secrets["SKEIN_TOKEN"]);
    expect(
      await postgres.query("select token is null, tls_key is null from given.cluster"),
    ).toEqual(["t|t"]);
  });
});
