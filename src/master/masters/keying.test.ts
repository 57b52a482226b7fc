import { copyFileSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { certificateFor, hashOfSecret, newKey, pinOf } from "../../lib/tls/certificate.ts";
import { formatToken, newToken } from "../../protocol/access/token.ts";
import { certificateFile, keyFile, makeKeyFiles } from "../storage/disk/key-files.ts";
import { listening, newFolder } from "../listening.fixture.ts";

const secret = Buffer.alloc(16, 7);
const asAna = { headers: { authorization: `Bearer ${formatToken({ secret, pin: undefined })}` } };
const keyEvents = "/v1/events?filter=kind:cluster.keyed";
const pinIn = (dir: string) => pinOf(readFileSync(keyFile(dir), "utf8"));

/** Returns the directory of a stopped cluster that has a key, and a token for Ana. */
async function keyedCluster() {
  const dir = newFolder();
  const master = await listening(dir);
  await master.shows(keyEvents, new RegExp(pinIn(dir)));
  const body = { hash: hashOfSecret(secret), name: "ana", role: "viewer" };
  await master.call("/v1/tokens", { body });
  expect(await master.call("/v1/whoami", asAna)).toMatchObject({ status: 200 });
  await master.stop();
  return { dir, pin: pinIn(dir), token: master.token };
}

test("without --listen a master makes no key, and does not speak of other machines", async () => {
  const dir = newFolder();
  const master = await listening(dir, { listen: undefined });
  await master.shows("/v1/status", /Restarting the master loses nothing\."/);
  const files = readdirSync(dir, { recursive: true, encoding: "utf8" });
  expect(files.filter((name) => /tls|listening/.test(name))).toEqual([]);
  expect((await master.call("/v1/whoami")).json).toMatchObject({ pin: null });
});

test("masters that start at once share one private key, and connect to each other", async () => {
  const dir = newFolder();
  const masters = await Promise.all(["a", "b", "c"].map((id) => listening(dir, { id })));
  for (const master of masters) await master.shows(keyEvents, new RegExp(pinIn(dir)));
  // This is what happens to a process that looked for the key just before another one wrote it.
  const pin = pinIn(dir);
  expect(makeKeyFiles(dir).pin).toBe(pin);
  const files = readdirSync(dir).filter((name) => name.startsWith("tls"));
  expect(files.map((name) => statSync(join(dir, name)).mode & 0o777)).toEqual([0o600, 0o600]);
  await masters[0]?.shows("/v1/masters", /"id":"a".*"id":"b".*"id":"c"/);
});

test("a lost or damaged certificate is made again, and the key is noted only once", async () => {
  const { dir, pin } = await keyedCluster();
  const file = certificateFile(dir);
  for (const damage of [undefined, "\0\0\0", certificateFor(newKey())]) {
    if (damage === undefined) rmSync(file);
    else writeFileSync(file, damage);
    await using master = await listening(dir);
    await master.shows("/v1/status", /If the master's disk fails, the cluster is lost/);
    expect(pinOf(readFileSync(file, "utf8"))).toBe(pin);
    expect((await master.call(keyEvents)).json["items"]).toHaveLength(1);
  }
});

test("a missing, damaged or foreign key is refused, and the right one still works", async () => {
  const { dir } = await keyedCluster();
  const key = readFileSync(keyFile(dir));
  rmSync(keyFile(dir));
  await expect(listening(dir)).rejects.toThrow(/tls.key is missing/);
  expect(readdirSync(dir)).not.toContain("tls.key");
  writeFileSync(keyFile(dir), key.subarray(0, 99));
  await expect(listening(dir)).rejects.toThrow(/tls.key is corrupt/);
  writeFileSync(keyFile(dir), newKey());
  await expect(listening(dir)).rejects.toThrow(/not match the key recorded in the journal/);
  writeFileSync(keyFile(dir), key);
  expect(await (await listening(dir)).call("/v1/whoami", asAna)).toMatchObject({ status: 200 });
});

test("--new-key ends every old secret before it is ready, also after a crash half-way", async () => {
  const { dir, pin, token } = await keyedCluster();
  writeFileSync(keyFile(dir), newKey());
  await expect(listening(dir, { listen: undefined })).rejects.toThrow(/--new-key was interrupted/);
  const master = await listening(dir, { newKey: true });
  expect((await master.call("/v1/whoami", asAna)).json).toMatchObject({ status: 401, ended: true });
  const headers = { authorization: `Bearer ${token}` };
  expect(await master.call("/v1/whoami", { headers })).toMatchObject({ status: 401 });
  expect(pinIn(dir)).not.toBe(pin);
  await master.stop();
  expect((await listening(dir)).token).toBe(master.token);
});

test("--new-key changes nothing while a master runs, or if the token is given", async () => {
  const { dir, pin, token } = await keyedCluster();
  await expect(listening(dir, { newKey: true, token })).rejects.toThrow(/SKEIN_TOKEN/);
  await listening(dir);
  await expect(listening(dir, { newKey: true, id: "m2" })).rejects.toThrow(/m1 is running/);
  expect([pinIn(dir), readFileSync(join(dir, "token"), "utf8").trim()]).toEqual([pin, token]);
});

test("a master with a directory of its own joins by TLS, and has the leader's key", async () => {
  const { dir } = await keyedCluster();
  const leader = await listening(dir);
  await leader.shows("/v1/status", /"leads":true/);
  const other = newFolder();
  for (const name of ["token", "tls.key"]) copyFileSync(join(dir, name), join(other, name));
  await listening(other, { id: "m2", journalUrl: `sqlite:${join(dir, "journal.db")}` });
  await leader.shows("/v1/masters", /"id":"m2"/);
});

test("a token from an invitation never becomes a cluster's own", async () => {
  const [dir, token] = [newFolder(), newToken(undefined)];
  const refusal = await listening(dir, { token }).catch(String);
  expect(refusal).toMatch(/SKEIN_TOKEN belongs to a user/);
  expect(refusal).not.toContain(token);
  expect(readdirSync(dir)).not.toContain("token");
});
