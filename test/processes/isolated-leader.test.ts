// A leader keeps its journal, but neither its workers nor its standby can connect to it (L8).

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "skein";
import { describe, expect, test } from "vitest";
import { Links } from "../chaos/links.ts";
import { EtcdCluster } from "../tools/etcd.ts";
import { findEtcd } from "../tools/find-etcd.ts";
import { gated } from "./ledger-tasks.ts";
import { readLedger } from "./ledger.ts";
import { ProcessCluster, until } from "./process-cluster.ts";

describe.for(["SQLite", "etcd"])("on %s", (engine) => {
  test.skipIf(engine === "etcd" && findEtcd() === undefined)(
    "an isolated leader is replaced although a local client keeps it writing, and no task restarts (etcd is skipped unless installed)",
    async () => {
      await using etcd = engine === "etcd" ? await EtcdCluster.start({ members: 1 }) : undefined;
      using links = new Links(() => new Map());
      const gates = { m1: await links.gate("m1"), m2: await links.gate("m2") };
      await using cluster = await ProcessCluster.start({
        masters: 2,
        workers: 1,
        ...(etcd && { journal: etcd.url("/skein") }),
        advertise(master) {
          const gate = master.id === "m1" ? gates.m1 : gates.m2;
          gate.aim(() => (master.url === "" ? 0 : Number(new URL(master.url).port)));
          return `http://127.0.0.1:${gate.port}`;
        },
      });
      await using skein = await cluster.connect();
      const input = { gate: join(cluster.dir, "gate"), ledger: join(cluster.dir, "ledger") };
      const job = await skein.submit(gated, input);
      await until(() => readLedger(input.ledger).length === 1);

      await using local = await connect({ url: cluster.url, token: cluster.token });
      let isReplaced = false;
      const writing = (async () => {
        for (let n = 0; !isReplaced; n++) await local.client.setQueue("q", { weight: 1 + (n % 2) });
      })();
      links.add({ to: ["m1"], there: "hold", back: "hold" });
      try {
        await until(async () => (await cluster.leader()).id === "m2", 30_000);
      } finally {
        isReplaced = true;
      }
      await writing;

      writeFileSync(`${input.gate}.1`, "");
      expect(await job.result()).toBe("attempt 1");
      expect(readLedger(input.ledger)).toHaveLength(1);
      await expect
        .poll(async () => JSON.stringify(await skein.client.incidents()), { timeout: 30_000 })
        .toContain("could reach a standby but not leader m1");
    },
  );
});
