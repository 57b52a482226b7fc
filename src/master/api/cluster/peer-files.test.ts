import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { truncate, writeFile } from "node:fs/promises";
import { get, ServerResponse, type IncomingMessage } from "node:http";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { delay } from "../../../lib/abort.ts";
import { Dialer } from "../../../lib/tls/dialer.ts";
import { PeerDownload } from "../../deciding/recovery/peer-download.ts";
import { peerFilePaths } from "../../masters/peers/peer-http.ts";
import { checkRoom } from "../../storage/free-space.ts";
import { ApiWorld, token } from "../api-world.fixture.ts";

/** A master whose archive is copied by `copyTo`, and a reader that downloads the copy. */
async function serving() {
  const world = await ApiWorld.open();
  onTestFinished(() => world[Symbol.asyncDispose]());
  const copyTo = vi.fn<(path: string) => Promise<void>>((path) => writeFile(path, "archive"));
  Object.assign(world.archive, { copyTo });
  const address = `http://127.0.0.1:${world.port}`;
  const peer = await PeerDownload.open(join(world.folder, "incoming"));
  const download = async (timeout: { beginMs?: number } = {}) => {
    const options = { token, dialer: new Dialer(), ...timeout };
    return readFileSync(await peer.get(address, peerFilePaths.archive, options), "utf8");
  };
  const copies = join(world.folder, "archive-copies");
  return { clock: world.clock, address, copyTo, download, copies, logged: world.logged };
}

const minuteMs = 60_000;

test("a reader waits beyond its timeout while the copy is being made", async () => {
  const { clock, copyTo, download } = await serving();
  copyTo.mockImplementationOnce(async (path) => {
    for (let round = 0; round < 30; round++) {
      clock.jump(9 * minuteMs);
      await delay(100);
    }
    await writeFile(path, "slow");
  });
  expect(await download({ beginMs: 1_000 })).toBe("slow");
});

test("a reader times out if the copy never ends", async () => {
  const { clock, copyTo, download } = await serving();
  const timer = setInterval(() => clock.jump(240 * minuteMs), 50);
  onTestFinished(() => clearInterval(timer));
  copyTo.mockReturnValueOnce(new Promise(() => {}));
  await expect(download({ beginMs: 1_000 })).rejects.toThrow("is not responding");
});

test("a reader learns that the disk is too small for a copy, and the master keeps no part of it", async () => {
  const { copyTo, download, copies } = await serving();
  copyTo.mockImplementationOnce(async (path) => {
    await writeFile(path, "half");
    await checkRoom(dirname(path), 2 ** 60, "a copy of the archive");
  });
  // After `unreachable`, a backup or a new master tries the next master.
  await expect(download()).rejects.toMatchObject({
    code: "unreachable",
    message: expect.stringMatching(/status 507.*too small for a copy of the archive/),
    hint: expect.stringContaining("Free up space"),
  });
  expect(existsSync(copies)).toBe(false);
  expect(await download()).toBe("archive");
});

test("a reader that has stalled for a minute is dropped, and the next one is served", async () => {
  const { address, copyTo, download } = await serving();
  copyTo.mockImplementationOnce(async (path) => {
    await writeFile(path, "");
    await truncate(path, 2 ** 28); // This is more than the sockets buffer.
  });
  const setTimeout = vi.spyOn(ServerResponse.prototype, "setTimeout");
  onTestFinished(() => setTimeout.mockRestore());
  const request = get(address + peerFilePaths.archive, {
    headers: { authorization: `Bearer ${token}` },
  });
  const [stalled] = (await once(request, "response")) as [IncomingMessage];
  const next = download();
  expect(setTimeout).toHaveBeenCalledExactlyOnceWith(minuteMs, expect.anything());
  // Sockets do not use the master's clock, so the test shortens their timeout.
  (setTimeout.mock.contexts[0] as ServerResponse).socket?.setTimeout(10);
  expect(await next).toBe("archive");
  await expect(once(stalled.resume(), "end")).rejects.toThrow("aborted");
});

test("a reader that disconnects while its file is being read is not logged as an error", async () => {
  const { copyTo, download, logged } = await serving();
  copyTo.mockImplementationOnce(async (path) => {
    await writeFile(path, "");
    await truncate(path, 2 ** 20);
  });
  const write = vi.spyOn(ServerResponse.prototype, "write");
  onTestFinished(() => write.mockRestore());
  write.mockImplementationOnce(function (this: ServerResponse) {
    queueMicrotask(() => this.destroy().emit("close"));
    return true;
  });
  await expect(download()).rejects.toMatchObject({ code: "unreachable" });
  expect(await download()).toBe("archive");
  expect(logged.filter(({ level }) => level === "error")).toEqual([]);
});
