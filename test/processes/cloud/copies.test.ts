// A master on a copy of the database has the original's journal id, secrets and list of masters (M12).
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { lookUpForApp } from "../../../src/cli/connection/look-up.ts";
import { freePort } from "../../../src/lib/port/free-ports.fixture.ts";
import { listening, newFolder, patient } from "../../../src/master/listening.fixture.ts";
import { plainTransport } from "../../../src/worker/hosted/cluster-finder.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";

const start = (journalUrl: string, id: string, port = 0) =>
  listening(newFolder(), { journalUrl, id, port });
const lookUp = (url: string) => vi.waitFor(() => lookUpForApp({ url, app: "shop" }, {}), patient);

describe.skipIf(!hasPostgres())("a database's masters (needs PostgreSQL)", () => {
  let postgres: Postgres;
  beforeAll(async () => {
    postgres = await Postgres.start();
  });
  afterAll(() => postgres[Symbol.asyncDispose]());

  test("keep an older copy from starting, and share no lists or callers with one that has started", async () => {
    const [url, port] = [postgres.journalUrl(), await freePort()];
    const copied = await start(url, "production", port);
    const access = await lookUp(url);
    await using copy = await postgres.synchronousStandby();
    await postgres.set("synchronous_standby_names", "");
    await copy.promote();
    const ofCopy = url.replace(`:${postgres.port}/`, `:${copy.port}/`);
    await lookUpForApp({ url, app: "registered-later" }, {});
    await expect(start(ofCopy, "early")).rejects.toThrow("this database is an older copy");

    // The copy does not know the new process, so it cannot tell which of the two is the original.
    await copied.stop();
    const original = await start(url, "production", port);
    const staging = await start(ofCopy, "staging");
    expect.soft((await lookUp(ofCopy)).masters).toEqual([staging.address]);
    for (const { call, address } of [original, staging])
      expect.soft((await call("/v1/whoami")).json["masters"]).toEqual([address]);

    await Promise.all([original.stop(), staging.stop()]);
    await using usurper = await start(ofCopy, "usurper", port);
    const { transport, close } = plainTransport(access);
    onTestFinished(close);
    const headers = { authorization: `Bearer ${access.token}` };
    const request = {
      method: "GET",
      headers,
      body: undefined,
      signal: undefined,
      silenceMs: 30_000,
    } as const;
    const sent = transport({ ...request, url: `${usurper.address}/v1/whoami` });
    await expect(sent).rejects.toThrow("uses another database");

    await lookUp(ofCopy);
    const restarted = await start(url, "production");
    await expect
      .poll(async () => (await lookUp(url)).masters, patient)
      .toEqual([restarted.address]);
  });
});
