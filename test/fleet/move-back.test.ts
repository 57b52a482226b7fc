// `skein journal move sqlite` against a real etcd (M3). Each master has a data directory of its own.

import { cpSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { openJournal } from "../../src/journal/engines.ts";
import { silentLog as log } from "../../src/lib/log.ts";
import { startMaster } from "../../src/master/master.ts";
import { moveBack, type MoveBackStep } from "../../src/master/storage/moving/move-back.ts";
import { moveJournal } from "../../src/master/storage/moving/move-journal.ts";
import type { SkeinError } from "../../src/protocol/errors.ts";
import { connect, defineCommand } from "../../src/sdk/index.ts";
import { EtcdCluster } from "../tools/etcd.ts";
import { findEtcd } from "../tools/find-etcd.ts";
import { Desk, listeningCluster } from "./desk.ts";
import { eventually } from "./fleet.ts";

let etcd: EtcdCluster;
const large = "x".repeat(30_000);

/** Two masters on etcd, with a token, and a job whose input is a stored payload. */
async function twoMasters() {
  const [a, b] = [new Desk(), new Desk()];
  const url = etcd.url(a.dataDir);
  await moveJournal({ dataDir: a.dataDir, url, log });
  const first = await listeningCluster({}, a);
  mkdirSync(b.dataDir);
  for (const name of ["token", "tls.key", "tls.pem", "journal"]) {
    cpSync(join(a.dataDir, name), join(b.dataDir, name));
  }
  const second = await listeningCluster({ id: "b", join: [first.master.url] }, b);
  await eventually(async () => (await first.client.status()).masters.standingBy.length === 1);
  const token = await first.token("token create ci");
  await using skein = await connect({ url: first.master.url, dataDir: a.dataDir });
  const { id: job } = await skein.submit(
    defineCommand<string>({ name: "c", argv: ["cat"] }),
    large,
  );
  const portOf = ({ address }: typeof first) => Number(address.split(":")[1]);
  const again = {
    a: () => listeningCluster({ port: portOf(first) }, a),
    b: () => listeningCluster({ id: "b", port: portOf(second) }, b),
  };
  return { a, b, url, first, second, token, again, job };
}

describe.skipIf(findEtcd() === undefined)(
  "going back to one master (skipped without an etcd)",
  () => {
    beforeAll(async () => void (etcd = await EtcdCluster.start({ electionMs: 1_000 })));
    afterAll(() => etcd[Symbol.asyncDispose]());

    test("keeps jobs and tokens, shuts the others out, and is no one-way street", async () => {
      const { a, b, url, first, second, token, again, job } = await twoMasters();
      await b.says("leave", 3, "skein journal move sqlite");
      await b.says("journal move sqlite", 5, "Master b is running");
      await second.stop();
      await b.says(
        "journal move sqlite",
        5,
        "Other masters are still running: m1 at https://127.0.0.1",
      );
      await first.stop();
      await using cutOff = await openJournal(url);
      await b.says("journal move sqlite", 0, "b is the only master");
      await b.says("journal move sqlite", 0, "already in SQLite");
      expect(b.files().filter((name) => /journal($|\.next)/.test(name))).toEqual([]);

      const closed = "it has moved to SQLite on the machine of master b";
      await expect(cutOff.head()).rejects.toThrow(closed);
      await expect(again.a()).rejects.toThrow(closed);
      await expect(moveBack({ dataDir: a.dataDir, log })).rejects.toThrow(closed);
      const alone = await again.b();
      const asCi = { SKEIN_URL: alone.address, SKEIN_TOKEN: token };
      expect((await new Desk().skein(`job get ${job}`, asCi)).code).toBe(0);
      expect(await alone.client.status({ strong: true })).toMatchObject({
        journal: { engine: "sqlite", id: first.id },
        masters: { standingBy: [], away: [] },
      });
      await alone.stop();

      await moveJournal({ dataDir: b.dataDir, url: etcd.url(b.dataDir), log });
      expect((await (await again.b()).client.job(job)).id).toBe(job);
    });

    test("an interrupted move leaves at most one open journal, and ends well when run again", async () => {
      const { a, first, second, again, job } = await twoMasters();
      await second.stop();
      await first.stop();
      const moveUntil = (last: MoveBackStep) => {
        const onStep = (step: MoveBackStep) => {
          if (step === last) throw new Error("interrupted");
        };
        return expect(moveBack({ dataDir: a.dataDir, log, onStep })).rejects.toThrow("interrupted");
      };
      await moveUntil("prepared");
      const still = await again.a();
      await still.client.setQueue("night", { paused: true });
      await still.stop();
      for (const step of ["closed", "begun"] as const) {
        await moveUntil(step);
        await expect(again.a()).rejects.toThrow("rerun `skein journal move sqlite`");
      }
      await a.says("journal move sqlite", 0, "m1 is the only master");
      const { client } = await again.a();
      expect([(await client.job(job)).id, (await client.queue("night")).paused]).toEqual([
        job,
        true,
      ]);
    });

    test("a survivor goes on alone, and never serves beside those that were given up", async () => {
      const { a, first, second, again, job } = await twoMasters();
      await second.stop();
      await Promise.all([etcd.kill(1), etcd.kill(2)]);
      const change = () => first.client.setQueue("q", { paused: true }, { retryMs: 0 });
      const hint = () => change().catch((error: SkeinError) => error.hint);
      await expect.poll(hint).toMatch(/permanently lost, see `skein journal move/);
      await first.stop();
      await etcd.forceAlone(0);
      const payloads = join(a.dataDir, "masters", "m1", "payloads");
      for (const name of readdirSync(payloads)) rmSync(join(payloads, name), { recursive: true });
      await a.says("journal move sqlite", 5, /is missing 1 of the stored[^]*--force/);
      await a.says("journal move sqlite --force", 0, `former masters (https://${second.address})`);
      const survivor = await again.a();
      expect((await survivor.client.job(job, { strong: true })).id).toBe(job);

      await etcd.kill(0);
      await Promise.all([etcd.restart(1), etcd.restart(2)]);
      await expect(again.b()).rejects.toThrow("presumed lost");
      await survivor.stop();
      // At another port, the survivor is as good as cut off for the master that comes back.
      await using unseen = await startMaster({ dataDir: a.dataDir, port: 0, log });
      await again.b();
      expect(await unseen.closed).toContain("Master b at https://127.0.0.1");
      await unseen.stop();
      await expect(again.a()).rejects.toThrow("presumed lost");
    });
  },
);
