import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findCluster } from "./connection.ts";

test("an empty flag or token file is refused, and does not select the cluster of the variables", async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "skein-connection-"));
  const tokenFile = join(dir.path, "empty");
  writeFileSync(tokenFile, "\n");
  const env = { HOME: dir.path, SKEIN_URL: "http://127.0.0.1:1", SKEIN_TOKEN: "secret" };
  await expect(findCluster({ url: "" }, env)).rejects.toThrow("The address is empty.");
  await expect(findCluster({ tokenFile }, env)).rejects.toThrow(`${tokenFile} is empty.`);
});
