import type { ServerResponse } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { Dialer } from "../../lib/tls/dialer.ts";
import { HttpPool } from "./http-pool.ts";
import { FakeMaster } from "./master.fixture.ts";

test("after a renewal, requests do not wait behind one that hangs, and that one may still finish", async () => {
  await using master = await FakeMaster.start();
  const held: ServerResponse[] = [];
  master.http = ({ url }, response) =>
    void (url === "/held" ? held.push(response) : response.end("new"));
  const pool = new HttpPool(new Dialer(), { connections: 1, silenceMs: 600_000 });
  onTestFinished(() => pool.destroy());
  const get = async (path: string) =>
    (await pool.request({ origin: master.url, path, method: "GET" })).body.text();
  const slow = get("/held");
  await master.until(() => held.length > 0);
  pool.renew();
  expect(await get("/")).toBe("new");
  held[0]?.end("old");
  expect(await slow).toBe("old");
});
