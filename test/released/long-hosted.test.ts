// The upgrades of applications that the gate tests only from the previous release.

import { describe, expect, test } from "vitest";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { hasPostgres, Postgres } from "../tools/postgres.ts";
import { testHostedUpgrades } from "./hosted-upgrades.ts";
import { earlierReleases, storedFile } from "./releases.ts";
import { expectAppToContinue } from "./stored-apps.ts";

// Version 0.8.0 introduced `skein/worker`.
for (const release of earlierReleases.slice(earlierReleases.indexOf("0.8.0")))
  testHostedUpgrades(release);

describe.skipIf(!hasPostgres())("0.8.0 on PostgreSQL (needs PostgreSQL)", () => {
  test("a master on an empty disk continues the suspended flows, and reads the outbox", async () => {
    await using server = await Postgres.start();
    await server.restore(storedFile("0.8.0", "postgres.sql").toString());
    await server.query(`select skein.enqueue('greet', '"outbox"', id => 'row')`);
    const journal = server.journalUrl({ schema: "skein" });
    await using cluster = await ProcessCluster.start({ workers: 0, journal });
    await using skein = await cluster.connect();
    await expect.poll(() => skein.job("greet", "row").view()).toMatchObject({ queue: "mail" });

    // The dump has only the hash of the app's token.
    await skein.client.revokeTokens("travel");
    const { token } = await skein.client.createToken({
      name: "travel",
      role: "app",
      queues: ["*"],
    });
    await expectAppToContinue({ release: "0.8.0", file: "app.cjs" }, cluster, { token });
    expect(await skein.job("greet", "row").result({ timeout: "1m" })).toBe("new hello outbox");
  });
});
