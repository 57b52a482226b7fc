import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { ObjectStores } from "../../lib/objects/object-store.ts";
import { fakeCluster } from "../fakes.fixture.ts";
import { storeSettings } from "./store-flags.ts";

const store = "s3://data/a?endpoint=http://127.0.0.1:1";
const aws = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" };

test("the option wins over the variable, and AWS's variables alone open no bucket", async () => {
  const env = { ...aws, SKEIN_STORE: store.replace("/a", "/b") };
  expect(await storeSettings({ store, storeGrace: "2h" }, env)).toMatchObject({
    objects: { bucket: { address: store } },
    trashMs: { bucket: 7_200_000 },
  });
  expect(await storeSettings({}, aws)).toEqual({});
});

test.each([
  ["The bucket's access keys are missing", { store }, {}],
  ["Only one of SKEIN_STORE_ACCESS_KEY", { store }, { ...aws, SKEIN_STORE_ACCESS_KEY: "id" }],
  ["--store-grace requires a bucket", { storeGrace: "1d" }, {}],
  ["5m is too short", { store, storeGrace: "5m" }, aws],
  ["does not name a bucket", { store: "" }, aws],
])("a mistake is named: %s", async (text, flags, env) => {
  const error = { code: "usage", message: expect.stringContaining(text) };
  await expect(storeSettings(flags, env)).rejects.toMatchObject(error);
});

test("a key's file is read again for each request, unless it is empty", async () => {
  const dir = mkdtempSync(join(tmpdir(), "skein-keys-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = join(dir, "id");
  writeFileSync(file, "first");
  await using server = await fakeCluster({ "GET /data/a": () => "" });
  const env = { SKEIN_STORE_ACCESS_KEY_FILE: file, SKEIN_STORE_SECRET_KEY: "secret" };
  const settings: { objects?: ObjectStores } = await storeSettings(
    { store: `s3://data?endpoint=${server.url}` },
    env,
  );
  const bucket = settings.objects?.bucket ?? expect.unreachable();
  for (const text of ["", "second\n"]) {
    writeFileSync(file, text);
    for await (const _ of (await bucket.get("a")) ?? []);
  }
  const used = server.requests.map(({ token }) => /=(\w+)\//.exec(token)?.[1]);
  expect(used).toEqual(["first", "second"]);
});
