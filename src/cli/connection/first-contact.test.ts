import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { takeFileLock } from "../../lib/files/file-lock.ts";
import { fakeIo, fakeJob, run } from "../fakes.fixture.ts";
import { runCli } from "../program.ts";

test("a submit whose master dies before its first answer waits for that master", async () => {
  const dying = createServer((request) => {
    request.socket.resetAndDestroy();
    dying.close();
  });
  await once(dying.listen(0, "127.0.0.1"), "listening");
  const { port } = dying.address() as AddressInfo;
  const io = fakeIo({ env: { SKEIN_URL: `http://127.0.0.1:${port}`, SKEIN_TOKEN: "secret" } });
  const exit = runCli(["run", "--detach", "--", "true"], io);
  await expect.poll(() => io.text.stderr).not.toBe("");
  expect(io.text.stderr).toContain("retrying for 30 s");

  const back = createServer((_, response) =>
    response.setHeader("skein-index", "0").end(JSON.stringify(fakeJob())),
  );
  back.listen(port, "127.0.0.1");
  expect(await exit).toBe(0);
  back.closeAllConnections();
  back.close();
});

test("a frozen master is reported while its response is still awaited", async () => {
  const frozen = createServer();
  await once(frozen.listen(0, "127.0.0.1"), "listening");
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => {
    vi.useRealTimers();
    frozen.close().closeAllConnections();
  });
  const { port } = frozen.address() as AddressInfo;
  const io = fakeIo({ env: { SKEIN_URL: `http://127.0.0.1:${port}`, SKEIN_TOKEN: "secret" } });
  const exit = runCli(["run", "--detach", "--", "true"], io);
  const [, response] = await once(frozen, "request");
  vi.advanceTimersByTime(15_100);
  expect(io.text.stderr).toContain("is not responding");
  vi.useRealTimers();
  const job = JSON.stringify(fakeJob());
  frozen.on("request", (_, later) => later.setHeader("skein-index", "0").end(job));
  response.setHeader("skein-index", "0").end(job);
  expect(await exit).toBe(0);
});

test("a master is called gone only if it does not run, and one that waits for etcd says so", async () => {
  const SKEIN_DATA = mkdtempSync(join(tmpdir(), "skein-local-"));
  onTestFinished(() => rmSync(SKEIN_DATA, { recursive: true }));
  const own = join(SKEIN_DATA, "masters", "b");
  mkdirSync(own, { recursive: true });
  writeFileSync(join(SKEIN_DATA, "token"), "secret");
  const said = async () => {
    const { code, stderr } = await run("status", { env: { SKEIN_DATA } });
    expect(code).toBe(7);
    return stderr;
  };
  const lock = takeFileLock(join(own, "lock"));
  expect(await said()).toMatch(/Master b is running in .*, but is still starting\.\n/);
  writeFileSync(join(SKEIN_DATA, "journal"), "etcd://ana:hunter2@a:2379/skein");
  expect(await said()).toMatch(/waiting for etcd at etcd:\/\/a:2379\/skein[^]*skein journal move/);
  if (lock.taken) lock.release();
  writeFileSync(join(own, "address"), "http://127.0.0.1:2");
  writeFileSync(join(SKEIN_DATA, "joined-master"), "{}");
  expect(await said()).toMatch(
    /connection refused[^]*is no longer running\. Restart with `skein join`/,
  );
});
