// Measures this machine for the local checks. It takes a second or two and leaves nothing behind.

import { lookup } from "node:dns/promises";
import { constants as fsConstants } from "node:fs";
import { access, open, rm, stat, statfs } from "node:fs/promises";
import { createConnection, createServer, type AddressInfo } from "node:net";
import { dirname, join } from "node:path";
import { capacity } from "../../lib/capacity.ts";
import { fileSystemOf } from "../../lib/files/file-systems.ts";
import { firstProgram, openFilesLimit } from "../../lib/proc.ts";
import { networkReason } from "../connection/network-reason.ts";
import type { Lookup, DataDirFacts, TokenFile } from "./local-checks.ts";

export { capacity, firstProgram, openFilesLimit };

/** The measurements as an interface, so that tests can supply a fake machine. */
export interface MachineProbe {
  readonly inspectDir: typeof inspectDir;
  readonly measureFsyncMs: typeof measureFsyncMs;
  readonly tokenFile: typeof tokenFile;
  readonly openFilesLimit: typeof openFilesLimit;
  readonly capacity: typeof capacity;
  readonly firstProgram: typeof firstProgram;
  readonly lookups: typeof lookups;
  readonly probePort: typeof probePort;
  readonly loopbackFailure: typeof loopbackFailure;
}

const syncs = 9;
const syncBytes = 4_096;
const lookupMs = 2_000;
const dialMs = 1_000;

/** Inspects the directory or, if it does not exist, its nearest existing parent. */
export async function inspectDir(dir: string): Promise<DataDirFacts & { readonly there: string }> {
  const exists = await isThere(dir);
  let there = dir;
  while (!(await isThere(there)) && dirname(there) !== there) there = dirname(there);
  const { bavail, blocks, bsize } = await statfs(there);
  const writable = await access(there, fsConstants.W_OK | fsConstants.X_OK).then(
    () => true,
    () => false,
  );
  const size = { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
  return { dir, there, exists, writable, fileSystem: fileSystemOf(there), ...size };
}

async function isThere(path: string): Promise<boolean> {
  return stat(path).then(
    () => true,
    () => false,
  );
}

/** The median of a few fsyncs of a small file, in ms. */
export async function measureFsyncMs(dir: string): Promise<number | undefined> {
  const path = join(dir, `.skein-doctor-${process.pid}`);
  try {
    await using file = await open(path, "wx", 0o600);
    const times: number[] = [];
    for (let n = 0; n < syncs; n++) {
      await file.write(new Uint8Array(syncBytes));
      const begin = performance.now();
      await file.datasync();
      times.push(performance.now() - begin);
    }
    return times.toSorted((a, b) => a - b)[syncs >> 1];
  } catch {
    return undefined; // another check reports whether the directory is writable
  } finally {
    await rm(path, { force: true }).catch(() => {});
  }
}

export async function tokenFile(
  dir: string,
  env: Readonly<Record<string, string | undefined>>,
): Promise<TokenFile> {
  const path = join(dir, "token");
  const mode = await stat(path).then(
    (found) => found.mode,
    () => undefined,
  );
  return { path, mode, inEnvironment: Boolean(env["SKEIN_TOKEN"]) };
}

/** Returns the modes of those files that exist. */
export async function modesOf(paths: readonly string[]): Promise<{ path: string; mode: number }[]> {
  const found = paths.map((path) =>
    stat(path).then(
      ({ mode }) => [{ path, mode }],
      () => [],
    ),
  );
  return (await Promise.all(found)).flat();
}

export async function lookups(hosts: readonly string[]): Promise<Lookup[]> {
  const names = [...new Set(["localhost", ...hosts])];
  return Promise.all(
    names.map(async (name) => {
      const late = AbortSignal.timeout(lookupMs);
      const none = new Promise<readonly string[]>((resolve) => {
        late.addEventListener("abort", () => resolve([]), { once: true });
      });
      const found = lookup(name, { all: true }).then(
        (all) => all.map(({ address }) => address),
        () => [],
      );
      return { name, addresses: await Promise.race([found, none]) };
    }),
  );
}

/** Returns why a TCP connection failed, or undefined if it succeeded. */
export function probePort(host: string, port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = createConnection({ host, port });
    const end = (why?: string) => {
      socket.destroy();
      resolve(why);
    };
    socket.setTimeout(dialMs, () => end("timed out"));
    socket.once("connect", () => end());
    socket.once("error", (error) => end(networkReason(error)));
  });
}

/** Listens on loopback and dials itself. */
export async function loopbackFailure(): Promise<string | undefined> {
  const server = createServer((socket) => socket.destroy());
  try {
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      server.listen(0, "127.0.0.1", resolve);
    });
    return await probePort("127.0.0.1", (server.address() as AddressInfo).port);
  } catch (error) {
    return networkReason(error);
  } finally {
    server.close();
  }
}
