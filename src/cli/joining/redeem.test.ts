import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { newToken } from "../../protocol/access/token.ts";
import { hashOfToken } from "../connection/invitation.ts";
import { fakeCluster, problem, run } from "../fakes.fixture.ts";

test("a master's interrupted join does not overwrite a cluster that began in its directory since", async () => {
  const dir = mkdtempSync(join(tmpdir(), "skein-redeem-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const journalUrl = `etcds://etcd.invalid/skein?ca=${dir}/missing`;
  const master = { token: "theirs", key: "key", certificate: "certificate", journalUrl };
  await using cluster = await fakeCluster({
    "GET /v1/whoami": () => problem("unauthorized", "This invitation is used up."),
    "POST /v1/join": () => ({ role: "master", name: "b", masters: [], journalId: "j", master }),
  });
  const invitation = newToken(undefined);
  const pending = `joining-${hashOfToken(invitation).slice(0, 16)}@b`;
  writeFileSync(join(dir, pending), newToken(undefined));
  mkdirSync(join(dir, "masters", "m1"), { recursive: true });
  writeFileSync(join(dir, "token"), "ours");
  const env = { HOME: dir, SKEIN_DATA: dir, SKEIN_HOSTNAME: "b" };
  const { stderr } = await run(`join ${cluster.url} ${invitation}`, { env });
  expect(readFileSync(join(dir, "token"), "utf8")).toBe("ours");
  expect(stderr).toContain("contains another cluster's data");
  // Only this directory has the secret that took the invitation's last use.
  expect(stderr).not.toContain("still valid");
});
