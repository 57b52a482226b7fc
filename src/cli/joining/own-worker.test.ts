import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { takeFileLock } from "../../lib/files/file-lock.ts";
import { newToken } from "../../protocol/access/token.ts";
import { workerFile, writeJoined } from "../../sdk/joined.ts";
import { hostOf } from "../../sdk/locate.ts";
import { chooseWorkerFile } from "./own-worker.ts";

const usual = {
  name: "old",
  host: "old" as string | undefined,
  id: undefined as string | undefined,
  isInHome: true,
  isOnNetwork: false,
  isInvited: false,
  isRunning: false,
  hasNeighbor: false,
};

/** Returns the file that the host "new" gets in a directory where a worker has joined. */
async function chosen(given: Partial<typeof usual>): Promise<string> {
  const { name, host, id, ...is } = { ...usual, ...given };
  const root = mkdtempSync(join(tmpdir(), "skein-own-worker-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const dataDir = join(root, is.isInHome ? "skein" : "volume");
  const env = { XDG_STATE_HOME: root, SKEIN_HOSTNAME: "new" };
  const cluster = {
    token: newToken(undefined),
    role: "worker",
    url: "https://a:7420",
    masters: [],
  };
  writeJoined({ ...cluster, file: join(dataDir, "joined"), name, host });
  if (is.hasNeighbor) writeJoined({ ...cluster, file: join(dataDir, "joined@b"), name: "b" });
  mkdirSync(join(dataDir, "workers", name), { recursive: true });
  const lock = is.isRunning && takeFileLock(join(dataDir, "workers", name, "worker.lock"));
  const ports = { canJoinBeside: async () => is.isInvited, isOnNetwork: () => is.isOnNetwork };
  const file = await chooseWorkerFile({ dataDir, env, id, ...ports });
  if (lock && lock.taken) lock.release();
  return basename(file ?? workerFile(dataDir, env));
}

test.each([
  ["a renamed host", {}],
  ["a container with a volume and a valid invitation", { isInHome: false, isInvited: true }],
  ["a container with a network volume", { isInHome: false, isOnNetwork: true }],
  ["a host that names the worker", { id: "old", isOnNetwork: true, isInvited: true }],
  ["the host of a released worker", { name: "new-3fa9c1", host: undefined, isInvited: true }],
  ["that host with SKEIN_HOSTNAME", { name: hostOf({}), host: undefined, isInvited: true }],
  [
    "a host that resumes a released worker",
    { host: undefined, isOnNetwork: true, hasNeighbor: true },
  ],
])("%s continues as the directory's worker", async (_, given) => {
  expect(await chosen(given)).toBe("joined");
});

test.each([
  ["has a valid invitation", { isInvited: true }],
  ["has one beside a released worker", { host: undefined, isInvited: true }],
  ["has its home on a network file system", { isOnNetwork: true }],
  ["finds the worker running", { isInHome: false, isRunning: true }],
  ["finds several workers", { isInHome: false, hasNeighbor: true }],
])("a host that %s does not take another host's worker", async (_, given) => {
  expect(await chosen(given)).toBe("joined@new");
});
