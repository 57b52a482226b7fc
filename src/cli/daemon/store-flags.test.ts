import { expect, test } from "vitest";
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
