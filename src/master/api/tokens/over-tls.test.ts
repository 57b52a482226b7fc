// The auth check of real masters that listen by TLS.

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { requestOnce } from "../../../lib/http/pool.ts";
import { silentLog } from "../../../lib/log.ts";
import { Dialer } from "../../../lib/tls/dialer.ts";
import { startMaster } from "../../master.ts";
import { unknownToken } from "./holders.fixture.ts";

test("TLS admits any Host but no foreign page, and a step-down is audited by name", async () => {
  const dataDir = await mkdtemp(join(tmpdir(), "skein-door-"));
  onTestFinished(() => rm(dataDir, { recursive: true }));
  const options = { dataDir, port: 0, listen: "127.0.0.1", log: silentLog };
  await using first = await startMaster({ ...options, id: "a" });
  const dialer = new Dialer({ certificateFile: join(dataDir, "tls.pem") });
  const olga = unknownToken();
  const send = async (url: string, more: object, json?: object) => {
    const { origin, pathname, search } = new URL(url);
    const headers = { ...olga.headers, "content-type": "application/json", ...more };
    const sent = json ? { method: "POST", body: JSON.stringify(json) } : { method: "GET" };
    const answer = await requestOnce(dialer, { origin, path: pathname + search, headers, ...sent });
    return `${answer.statusCode} ${await answer.body.text()}`;
  };
  const own = { authorization: `Bearer ${first.token}` };
  const made = { hash: olga.hash, name: "olga", role: "operator" };
  await expect.poll(() => send(`${first.address}/v1/tokens`, own, made)).toMatch(/^201/);

  const host = "skein.example";
  expect(await send(`${first.address}/v1/login-codes`, { host }, {})).toContain(
    `https://${host}/login#`,
  );
  expect(await send(`${first.url}/v1/whoami`, { host })).toMatch(/^421/);
  expect(
    await send(`${first.address}/v1/whoami`, { host, origin: "https://other.example" }),
  ).toMatch(/^403/);

  await using second = await startMaster({ ...options, id: "b" });
  // On a slow machine either master may lead by now.
  let tries = 0;
  const either = () => (tries++ % 2 === 0 ? first : second).address;
  await expect.poll(() => send(`${either()}/v1/masters/step-down`, {}, {})).toMatch(/^200/);
  await expect
    .poll(() => send(`${second.address}/v1/events?filter=by:olga`, {}))
    .toContain("user.asked");
});
