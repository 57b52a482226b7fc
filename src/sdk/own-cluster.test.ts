import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { expect, test } from "vitest";
import { folderWith } from "../files/folder.fixture.ts";
import { connect } from "./connect.ts";
import { checkOwnCluster, mayLoseWork } from "./own-cluster.ts";

const check = (asked: object, env: Record<string, string>) =>
  checkOwnCluster(asked, { SKEIN_DATA: "/no/such/directory", ...env });

test.each([
  [{}, { NODE_ENV: "production" }, "NODE_ENV is production"],
  [{}, { SKEIN_TOKEN: "secret" }, "SKEIN_TOKEN is set"],
  [{}, { SKEIN_TOKEN_FILE: "secret" }, "SKEIN_TOKEN_FILE is set"],
  [{}, { SKEIN_URL: " " }, "SKEIN_URL is empty"],
  [{ dataDir: "kept" }, { SKEIN_URL: "" }, "SKEIN_URL is empty"],
  [{ url: "" }, {}, "the url option is empty"],
  [{ token: "secret" }, {}, "a token was passed"],
  [{ temporary: false }, {}, "temporary is false"],
])("no cluster is started for %j and %j, unless it is asked for", async (asked, env, reason) => {
  await expect(check(asked, env)).rejects.toMatchObject({
    code: "unreachable",
    message: `connect() has no address, and starts no cluster because ${reason}.`,
  });
  await expect(check({ ...asked, temporary: true }, env)).resolves.toBeUndefined();
});

test("a script on a laptop gets a cluster", async () => {
  await expect(check({}, { NODE_ENV: "test", SKEIN_TOKEN: "" })).resolves.toBeUndefined();
});

test("the cluster of `skein up` is named while it runs, and ignored once it was killed", async () => {
  const master = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(master, "listening");
  const url = `http://127.0.0.1:${(master.address() as AddressInfo).port}`;
  const at = await folderWith({ "masters/m1/address": `${url}\n` });
  const env = { SKEIN_DATA: at() };
  await expect(check({}, env)).rejects.toHaveProperty(
    "hint",
    expect.stringContaining(`Set SKEIN_URL=${url} `),
  );
  await expect(check({ dataDir: "kept" }, env)).resolves.toBeUndefined();
  await once(master.close(), "close");
  await expect(check({}, env)).resolves.toBeUndefined();
});

test("work for later needs a directory, or a cluster that was asked for", () => {
  expect([{}, { temporary: true }, { dataDir: "kept" }].map(mayLoseWork)).toEqual([
    true,
    false,
    false,
  ]);
});

test("connect() refuses an empty address", async () => {
  await expect(connect({ url: "" })).rejects.toThrow("has no address");
});
