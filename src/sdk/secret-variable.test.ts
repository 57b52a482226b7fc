import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { formatToken } from "../protocol/access/token.ts";
import { connect } from "./connect.ts";
import { locateCluster } from "./locate-cluster.ts";
import { secretVariable } from "./secret-variable.ts";

const folder = mkdtempSync(join(tmpdir(), "skein-variable-"));
const [full, empty] = [join(folder, "full"), join(folder, "empty")];
writeFileSync(full, "from a file\n");
writeFileSync(empty, "\n");
afterAll(() => rmSync(folder, { recursive: true }));

test.each([
  [{ A: " given\n" }, "given"],
  [{ A: "", A_FILE: full }, "from a file"],
  [{ A: "", A_FILE: "" }, undefined],
])("a secret is read from its variable or its file: %#", (env, value) => {
  expect(secretVariable(env, "A")).toBe(value);
});

test.each([
  [{ A: "given", A_FILE: full }, "Both A and A_FILE are set."],
  [{ A_FILE: empty }, "The file specified by A_FILE is empty."],
  [{ A_FILE: "the secret itself" }, "The file specified by A_FILE cannot be read (ENOENT)."],
])("an unclear secret is refused, and not shown: %#", (env, message) => {
  expect(() => secretVariable(env, "A")).toThrow(expect.objectContaining({ message }));
});

test("a command's script can use a token file for another cluster, although it has a task token", async () => {
  const pass = { job: 1, task: 0, attempt: 1 };
  const env = {
    XDG_CONFIG_HOME: folder,
    SKEIN_PASS_URL: "http://127.0.0.1:1",
    SKEIN_TOKEN: formatToken({ secret: new Uint8Array(16), pin: undefined, taskToken: pass }),
    SKEIN_TOKEN_FILE: full,
  };
  const found = await locateCluster({ url: "http://127.0.0.1:2", dataDir: folder }, env);
  expect(found.token).toBe("from a file");
});

test.each(["", " "])("connect refuses the token %j instead of using another", async (token) => {
  vi.stubEnv("SKEIN_TOKEN", "of another role");
  onTestFinished(() => void vi.unstubAllEnvs());
  await using server = createServer((_, response) => response.writeHead(401).end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await expect(connect({ url, token, dataDir: folder, retryMs: 0 })).rejects.toMatchObject({
    code: "invalid",
    message: "The token option is empty.",
  });
});
